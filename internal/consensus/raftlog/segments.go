package raftlog

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"

	"shardkv/internal/base/durable"
)

// segmentFiles is the file system under raft-wal. Its segments are zeroed in advance, so an
// append changes no metadata and fdatasync is cheap. Correctness does not depend on that.
//
// Files are never reused: recovery reads up to the first zeros, and would accept old entries.
type segmentFiles struct {
	*walfs.FS
	prealloc *prealloc
	syncer   *syncer
	mark     *syncMark

	beforeSync func() error // Config.BeforeSync
}

// openSegmentFiles is for segments of size bytes in dir, which must exist.
func openSegmentFiles(dir string, size int, log hclog.Logger) (*segmentFiles, error) {
	s, err := openPrealloc(dir, uint64(size), log)
	if err != nil {
		return nil, err
	}
	m, err := openMark(dir)
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	return &segmentFiles{FS: walfs.New(), prealloc: s, syncer: newSyncer(), mark: m}, nil
}

// Create implements types.VFS. A failure leaves no file behind.
func (s *segmentFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	path := filepath.Join(dir, name)
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) { // a rename would replace it
		return nil, errors.Join(err, &os.PathError{Op: "create", Path: path, Err: os.ErrExist})
	}
	ready, late, err := s.prealloc.promote(path, size)
	if err == nil && !ready {
		err = reserve(s.FS, path, size)
	}
	if err == nil && !ready && !late { // the first segment, or one after a truncation
		err = writeZeros(path, 0, size)
	}
	if err != nil {
		return nil, removeIfExists(path, err)
	}
	f, err := s.OpenWriter(dir, name)
	if err != nil {
		return nil, removeIfExists(path, err)
	}
	return f, nil
}

// Delete implements types.VFS. The directory is not synced: raft-wal holds up appends
// while it deletes, hundreds of files after a large snapshot was sent, and what a
// crash brings back it deletes when it opens, since its metadata names it no more.
func (s *segmentFiles) Delete(dir, name string) error { return os.Remove(filepath.Join(dir, name)) }

// OpenWriter implements types.VFS. The name of the file is durable on return: a
// process that was killed in Create may not have got to that.
func (s *segmentFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	if err := durable.Sync(dir); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &segmentFile{File: f, files: s}, nil
}

// close ends what runs in the background, to be called once the log is closed.
func (s *segmentFiles) close() error {
	s.syncer.close()
	return errors.Join(s.prealloc.close(), s.mark.close())
}

// segmentFile is the segment that is appended to, by one goroutine at a time. Each
// append is synced before the next is written.
type segmentFile struct {
	*os.File
	files          *segmentFiles
	end            int64 // of the newest append
	appends, bytes uint64
}

// WriteAt implements io.WriterAt.
func (f *segmentFile) WriteAt(b []byte, off int64) (int, error) {
	if err := f.files.syncer.wait(); err != nil {
		return 0, err
	}
	f.end = off + int64(len(b))
	f.appends++
	f.bytes += uint64(len(b))
	f.files.prealloc.advance(uint64(f.end), f.bytes/f.appends < maxZeroedAppend)
	return f.File.WriteAt(b, off)
}

// Sync implements types.WritableFile.
func (f *segmentFile) Sync() error { return f.files.syncer.file(f) }

// flush makes the newest append durable, and marks it so before anybody is told.
func (f *segmentFile) flush() error {
	if fault := f.files.beforeSync; fault != nil {
		if err := fault(); err != nil {
			return err
		}
	}
	if err := datasync(f.File); err != nil {
		return err
	}
	f.files.mark.set(f.Name(), f.end)
	return nil
}

// Close implements io.Closer.
func (f *segmentFile) Close() error {
	return errors.Join(f.files.syncer.wait(), f.File.Close())
}
