package rediscopy

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

const wholeDump = "start Redis on that folder, and import from the server or from the file of `redis-cli --rdb dump.rdb`"

var (
	gzipMagic = []byte{0x1f, 0x8b}
	// aofBase matches the dump in Redis's appendonlydir. Later writes are in the increments beside it.
	aofBase = regexp.MustCompile(`^(.*)\.[0-9]+\.base\.(?:rdb|aof)(?:\.gz)?$`)
)

// open returns an uncompressed dump on disk, since it is checked first and then read again.
func (source Files) open(ctx context.Context, path string) (*os.File, error) {
	f, err := source.fetch(ctx, path)
	if err != nil {
		return nil, err
	}
	magic := make([]byte, len(gzipMagic))
	if _, err := f.ReadAt(magic, 0); err != nil || !bytes.Equal(magic, gzipMagic) {
		return f, nil
	}
	defer f.Close()
	defer context.AfterFunc(ctx, func() { f.Close() })() // which ends the copy
	plain, err := temporary(func(w io.Writer) error {
		r, err := gzip.NewReader(f)
		if err == nil {
			_, err = io.Copy(w, r)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%s cannot be unpacked: %w", printable(path), err)
	}
	return plain, nil
}

func (source Files) fetch(ctx context.Context, path string) (*os.File, error) {
	if isObject(path) {
		return temporary(func(w io.Writer) error { return source.Download(ctx, path, w) })
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case info.IsDir() && holdsAOFBase(path):
		return nil, fmt.Errorf("%s is an append-only folder, not a dump: %s", printable(path), wholeDump)
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is a folder or a pipe: name an RDB file on disk, since it is read twice", printable(path))
	}
	if name := incrementBeside(path); name != "" {
		return nil, fmt.Errorf("%s lacks the later writes in %s: %s", printable(path), printable(name), wholeDump)
	}
	return os.Open(path)
}

func isObject(path string) bool { return strings.HasPrefix(path, "s3://") }

// temporary returns a file without a name, at its start.
func temporary(fill func(io.Writer) error) (*os.File, error) {
	f, err := os.CreateTemp("", "shardkv-import-")
	if err != nil {
		return nil, fmt.Errorf("%w: set TMPDIR to a folder that can be written", err)
	}
	if err = os.Remove(f.Name()); err == nil {
		err = fill(f)
	}
	if failed, ok := errors.AsType[*os.PathError](err); ok && failed.Path == f.Name() {
		err = fmt.Errorf("%w: set TMPDIR to a folder with room for the dump", err)
	}
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func holdsAOFBase(dir string) bool {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if aofBase.MatchString(e.Name()) {
			return true
		}
	}
	return false
}

// incrementBeside returns the name of a non-empty increment that belongs to the base at path, or "".
func incrementBeside(path string) string {
	base := aofBase.FindStringSubmatch(filepath.Base(path))
	if base == nil {
		return ""
	}
	entries, _ := os.ReadDir(filepath.Dir(path))
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), base[1]+".") || !strings.HasSuffix(strings.TrimSuffix(e.Name(), ".gz"), ".incr.aof") {
			continue
		}
		if !isEmpty(filepath.Join(filepath.Dir(path), e.Name())) {
			return e.Name()
		}
	}
	return ""
}

// isEmpty says whether a file, which may be gzipped, certainly has no content.
func isEmpty(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	var content io.Reader = file
	if strings.HasSuffix(path, ".gz") {
		if content, err = gzip.NewReader(file); err != nil {
			return false
		}
	}
	_, err = io.ReadFull(content, make([]byte, 1))
	return err == io.EOF
}
