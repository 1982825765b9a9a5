package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"shardkv/internal/base/durable"
)

// Storage holds the files of one backup, or of a series of restore points.
type Storage interface {
	// path returns the name of a file as the user knows it.
	path(name string) string
	// list returns the names in dir, which is empty or ends with a slash.
	list(ctx context.Context, dir string) ([]string, error)
	// first returns the lowest name in dir, or "" if it has none.
	first(ctx context.Context, dir string) (string, error)
	// overwrites says whether a file can be replaced any number of times. Some buckets forbid that,
	// or keep only so many versions of an object.
	overwrites() bool
	// get returns up to limit bytes of a file, or fs.ErrNotExist.
	get(ctx context.Context, name string, limit int64) ([]byte, error)
	// put stores a file durably, whole or not at all.
	put(ctx context.Context, name string, data []byte) error
	remove(ctx context.Context, name string) error
	// lock keeps other followers away, or returns a conflictError. With force it takes the
	// lock from its holder, and returns once that can no longer write.
	lock(ctx context.Context, force bool) (lock, error)
}

// Open returns the storage at a folder's path or at s3://bucket/prefix, without touching it.
// Only with instanceRole may S3 credentials come from the instance metadata service.
func Open(place string, instanceRole bool) (Storage, error) {
	if rest, ok := strings.CutPrefix(place, "s3://"); ok {
		return openBucket(rest, instanceRole)
	}
	if place == "" || strings.Contains(place, "://") || strings.HasPrefix(place, "s3:") {
		return nil, errors.New("want the path of a folder, or s3://BUCKET/PREFIX")
	}
	return folder(place), nil
}

type folder string

func (f folder) path(name string) string { return filepath.Join(string(f), name) }

func (f folder) list(ctx context.Context, dir string) (names []string, err error) {
	defer watchCall(ctx)()
	entries, err := os.ReadDir(f.path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (f folder) first(ctx context.Context, dir string) (string, error) {
	names, err := f.list(ctx, dir)
	if len(names) == 0 {
		return "", err
	}
	return names[0], err
}

func (folder) overwrites() bool { return true }

func (f folder) get(ctx context.Context, name string, limit int64) ([]byte, error) {
	defer watchCall(ctx)()
	info, err := os.Stat(f.path(name))
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() { // opening a pipe would block
		return nil, fmt.Errorf("%s is not a regular file", f.path(name))
	}
	file, err := os.Open(f.path(name))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return readUpTo(file, info.Size(), limit)
}

func (f folder) put(ctx context.Context, name string, data []byte) error {
	defer watchCall(ctx)()
	dir := filepath.Dir(name)
	if dir != "." {
		// A destination that was moved or unmounted under a follower must not be created anew.
		if _, err := os.Stat(string(f)); err != nil {
			return err
		}
	}
	if err := durable.MkdirAll(f.path(dir), 0o700); err != nil {
		return err
	}
	if dir+"/" == termsDir { // A promotion may have made it.
		made, _ := os.Open(f.path(dir)) // keepOwner and Close accept nil.
		f.keepOwner(made)
		made.Close()
	}
	return durable.WriteFileWith(f.path(name), data, f.keepOwner)
}

// keepOwner gives a new file of root to the owner of the catalog. Otherwise `sudo shardkv standby promote`
// would leave files that the service of `backup follow` cannot read.
func (f folder) keepOwner(file *os.File) {
	if os.Geteuid() != 0 {
		return
	}
	made, err := file.Stat()
	if err != nil {
		return
	}
	if named, _ := os.Lstat(file.Name()); !os.SameFile(made, named) { // The target of a link is not given away.
		return
	}
	if info, err := os.Stat(f.path(manifestName)); err == nil {
		owner := info.Sys().(*syscall.Stat_t)
		_ = file.Chown(int(owner.Uid), int(owner.Gid)) // Some file systems have no owners.
	}
}

func (f folder) remove(ctx context.Context, name string) error {
	defer watchCall(ctx)()
	return os.Remove(f.path(name))
}

func readUpTo(r io.Reader, expected, limit int64) ([]byte, error) {
	b := bytes.NewBuffer(make([]byte, 0, max(0, min(expected, limit))+bytes.MinRead))
	_, err := b.ReadFrom(io.LimitReader(r, limit))
	return b.Bytes(), err
}
