package raftlog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/hashicorp/go-hclog"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

const (
	// nextFile is the next segment until raft-wal asks for it. It lacks the
	// suffix by which raft-wal knows its own, and counts for nothing after a crash.
	nextFile = "next"
	// zeroChunk is how many zeros are synced at once: an append that comes at the
	// same time waits for them.
	zeroChunk = 256 << 10
	// maxZeroedAppend is the size of appends, in bytes, from which on the zeros cost
	// more than they save.
	maxZeroedAppend = 64 << 10
)

// zeros is never written to.
var zeros [zeroChunk]byte

// prealloc prepares the next segment. It zeroes it in step with the appends to the current one,
// because one large write would delay them.
type prealloc struct {
	path string
	size uint64 // of a segment, in bytes
	log  hclog.Logger

	work    sync.WaitGroup
	mu      sync.Mutex
	filled  uint64 // bytes of the segment that is appended to
	target  uint64 // bytes of the next segment that should be zeros by now
	zeroed  uint64 // bytes that are, durably; above 0 the file is there
	zeroing bool   // a goroutine is at it
	faulty  bool   // it failed; the next segment tries again
	closed  bool
}

func openPrealloc(dir string, size uint64, log hclog.Logger) (*prealloc, error) {
	s := &prealloc{path: filepath.Join(dir, nextFile), size: size, log: log}
	return s, removeIfExists(s.path, nil)
}

// advance is told that the current segment is filled up to end. Zeroing starts at one quarter
// and is complete at three.
func (s *prealloc) advance(end uint64, worth bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.filled = end
	if end < s.size/4 || !worth || s.faulty || s.closed {
		return
	}
	s.target = min(s.size, 2*(end-s.size/4))
	if !s.zeroing && s.zeroed < s.target {
		s.zeroing = true
		s.work.Go(s.catchUp)
	}
}

// catchUp zeroes a chunk at a time until the target is reached.
func (s *prealloc) catchUp() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.zeroed < s.target && !s.closed {
		from, to := s.zeroed, min(s.zeroed+zeroChunk, s.size)
		s.mu.Unlock()
		err := s.extend(from, to)
		s.mu.Lock()
		s.zeroed = to
		if err != nil {
			s.zeroed, s.target, s.faulty = 0, 0, true
			s.log.Warn("next segment of the log is not prepared", "path", s.path, "reason", err)
		}
	}
	s.zeroing = false
}

func (s *prealloc) extend(from, to uint64) error {
	if from == 0 {
		if err := reserve(walfs.New(), s.path, s.size); err != nil {
			return removeIfExists(s.path, err)
		}
	}
	if err := writeZeros(s.path, from, to); err != nil {
		return removeIfExists(s.path, err)
	}
	return nil
}

// promote renames the prepared segment to path if it is ready. late means that the previous
// segment is full, so an append is waiting.
func (s *prealloc) promote(path string, size uint64) (ready, late bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	late = s.filled > s.size/2
	s.filled, s.target, s.faulty = 0, 0, false
	if s.zeroing || s.zeroed < s.size || size != s.size {
		return false, late, nil
	}
	s.zeroed = 0
	if err := os.Rename(s.path, path); err != nil {
		return false, late, removeIfExists(s.path, err)
	}
	return true, late, nil
}

// close stops the zeroing and removes the prepared segment.
func (s *prealloc) close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.work.Wait()
	return removeIfExists(s.path, nil)
}

// reserve creates a file and allocates its blocks, so that a full disk shows at once.
// Where the kernel refuses to preallocate, the file only gets its size.
func reserve(vfs types.VFS, path string, size uint64) error {
	f, err := vfs.Create(filepath.Dir(path), filepath.Base(path), size)
	if err == nil {
		return f.Close()
	}
	// A failure to open the file is a PathError; that of fallocate is a bare number.
	if errno, ok := err.(syscall.Errno); ok && (errno.Is(errors.ErrUnsupported) || errno == syscall.EINVAL || errno == syscall.EPERM) {
		return os.Truncate(path, int64(size))
	}
	return err
}

// writeZeros over bytes from … to of the file, durably.
func writeZeros(path string, from, to uint64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	for ; from < to && err == nil; from += zeroChunk {
		_, err = f.WriteAt(zeros[:min(zeroChunk, to-from)], int64(from))
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// removeIfExists removes the file, if there is one, and adds a failure to err.
func removeIfExists(path string, err error) error {
	if rerr := os.Remove(path); rerr != nil && !errors.Is(rerr, fs.ErrNotExist) {
		return errors.Join(err, rerr)
	}
	return err
}
