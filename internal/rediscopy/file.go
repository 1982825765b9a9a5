package rediscopy

import (
	"context"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"shardkv/internal/rdb"
)

// maxLibraryBytes bounds the libraries of a file that are held in memory. A cluster stores fewer.
const maxLibraryBytes = 16 << 20

// Files are dumps of Redis or Valkey, and the databases to copy.
type Files struct {
	Paths []string
	DB    int // negative for all

	// Download copies the object at a path that begins with s3://.
	Download func(ctx context.Context, path string, w io.Writer) error
}

// FilePath says whether text names a file rather than a server. What does not exist and could hold
// a password is taken for a URL, so that no error quotes it.
func FilePath(text string) (path string, ok bool) {
	path, ok = strings.CutPrefix(text, "file://")
	_, err := os.Stat(path)
	likePath := strings.EqualFold(filepath.Ext(strings.TrimSuffix(path, ".gz")), ".rdb") || strings.ContainsRune(path, filepath.Separator)
	return path, ok || err == nil || isObject(path) || likePath && !strings.ContainsAny(path, ":@")
}

// fileLink is a link whose source is files that have been checked to their ends.
type fileLink struct {
	*link
	source     Files
	handles    []*os.File
	files      []*rdb.File
	incomplete []string // warnings of files that may lack later writes

	keys         int64
	databases    map[int]bool // that have such keys
	names        hash.Hash32  // of those keys, to recognize the files when an import resumes
	libraries    libraries
	libraryBytes int
	oversized    []string // libraries
}

// connectFile ignores o.Redis.
func connectFile(ctx context.Context, source Files, o Options) (*fileLink, error) {
	o.Redis = URL{db: max(source.DB, allDatabases)}
	dst, err := inspectShardkv(ctx, "destination", o.Shardkv)
	if err != nil {
		return nil, err
	}
	l := &fileLink{
		link:   &link{Options: o, dst: dst, copiers: map[int]copier{}, writes: newWritePoller(dst, o.Filter)},
		source: source, databases: map[int]bool{}, names: crc32.NewIEEE(), libraries: libraries{},
	}
	for _, path := range source.Paths {
		if err := l.add(ctx, path); err != nil {
			l.close()
			return nil, fmt.Errorf("%w; nothing was stored", err)
		}
	}
	return l, nil
}

func (l *fileLink) close() {
	l.link.close()
	for _, handle := range l.handles {
		handle.Close()
	}
}

func (l *fileLink) add(ctx context.Context, path string) error {
	handle, err := l.source.open(ctx, path)
	if err != nil {
		return err
	}
	l.handles = append(l.handles, handle)
	file, err := l.verify(ctx, handle)
	if err != nil {
		return fmt.Errorf("%s: %w", printable(path), err)
	}
	l.files = append(l.files, file)
	base, err := file.IsAppendOnlyBase()
	if base || aofBase.MatchString(filepath.Base(path)) {
		l.incomplete = append(l.incomplete, fmt.Sprintf("%s is the base of an append-only folder, and lacks any later writes: for a whole dump, %s", printable(path), wholeDump))
	}
	return err
}

func (l *fileLink) verify(ctx context.Context, handle *os.File) (*rdb.File, error) {
	size, err := handle.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	file, err := rdb.Open(handle, size)
	if err != nil {
		return nil, err
	}
	return file, file.Scan(func(k *rdb.Key) error {
		if k.Library {
			l.addLibrary(k)
		} else if l.wants(k) {
			l.keys++
			l.databases[k.DB] = true
			fmt.Fprintln(l.names, k.DB, k.Name)
		}
		return ctx.Err()
	})
}

func (l *fileLink) wants(k *rdb.Key) bool {
	return !k.Library && l.Redis.covers(k.DB) && l.Filter.Keeps([]byte(k.Name))
}

var libraryName = regexp.MustCompile(`(?i)^#!.*?\bname=["']?(\w*)`)

func (l *fileLink) addLibrary(k *rdb.Key) {
	name := ""
	if match := libraryName.FindStringSubmatch(k.Name); match != nil {
		name = strings.Clone(match[1])
	}
	growth := len(k.Name) - len(l.libraries[name]) // Each dump of a cluster has the same libraries.
	if k.Refusal != nil || l.libraryBytes+growth > maxLibraryBytes {
		l.oversized = append(l.oversized, name)
		return
	}
	l.libraries[name] = k.Name
	l.libraryBytes += growth
}

// reportOversized returns the number of those libraries.
func (l *fileLink) reportOversized() int {
	for _, name := range l.oversized {
		l.Report(Problem{Library, name, "it is too large"})
	}
	return len(l.oversized)
}

func (l *fileLink) eachKey(ctx context.Context, files []*rdb.File, fn func(*key) error) error {
	visit := func(stored *rdb.Key) error {
		if !l.wants(stored) || ctx.Err() != nil {
			return ctx.Err()
		}
		const itemOverhead = 16 // about what MEMORY USAGE would count
		size := max(stored.Bytes+stored.Items*itemOverhead, stored.StoredBytes())
		return fn(&key{name: stored.Name, kind: stored.Type.String(), size: size, stored: stored})
	}
	for _, file := range files {
		if err := file.Scan(visit); err != nil {
			return err
		}
	}
	return nil
}

// obstacle says why a key of a file is not to be stored. Redis leaves out empty collections too.
func obstacle(k *rdb.Key) error {
	switch {
	case isOver(k.ExpireAt), isOver(k.EmptyAt):
		return errGone
	case k.Refusal != nil:
		return refusal(k.Refusal.Error())
	case k.Items == 0:
		return errGone
	}
	return nil
}

func isOver(expiry int64) bool { return expiry != 0 && expiry <= time.Now().UnixMilli() }

// Import is like that from a server. It checks all files before it stores anything.
func (source Files) Import(ctx context.Context, o Options) (r Result, err error) {
	owner := importOwnership(&o)
	l, err := connectFile(ctx, source, o)
	if err != nil {
		return r, err
	}
	defer l.close()
	// Files with other keys are another source, since the earlier ones would leave keys behind.
	version := positions{strings.Join(source.Paths, " "): {Process: fmt.Sprint(l.keys, l.names.Sum32())}}
	if _, err := l.beginImport(ctx, owner, version, func(db int) (bool, error) { return l.databases[db], nil }); err != nil {
		return r, err
	}
	w := window{link: l.link, result: &r, estimate: l.keys}
	for i := 0; i < len(l.files) && err == nil; i++ {
		err = l.eachKey(ctx, l.files[i:i+1], func(k *key) error { return w.add(ctx, k.stored.DB, k) })
		if err == nil {
			err = w.flush(ctx) // so that a later file's key replaces this one's
		}
	}
	functions := libraryCopy{keep: !o.Replace}
	if err == nil {
		err = functions.store(ctx, l.link, l.libraries)
	}
	if err != nil {
		return r, fmt.Errorf("%w; the import is incomplete: run it again", err)
	}
	r.Warnings = l.incomplete
	if l.dst.noFieldTimes.Load() { // It was asked only about fields that expire.
		r.warnOfLoss(warnFieldTTLs)
	}
	if l.keys == 0 && source.DB >= 0 && o.Filter.IsZero() {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the file has no keys in database %d: leave out --db to import all databases", source.DB))
	}
	r.Warnings = append(r.Warnings, l.warnClusterMode()...)
	functions.count(&r)
	r.SkippedLibraries += l.reportOversized()
	l.endImport(ctx, owner, &r)
	return r, nil
}
