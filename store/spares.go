package store

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"shardkv/internal/durable"
)

const (
	// spareSuffix is added to the name of a table that is none any more.
	spareSuffix = ".spare"
	// worthSpare is the least size of a table that becomes one, or takes one.
	worthSpare = durable.Step
	// spareBytes bounds the spares of a store: about what a merge of level 0 replaces.
	spareBytes = 2 * baseLevelBytes
	// spareRoom is how many bytes the disk must have free for one to be kept.
	spareRoom = 16 * spareBytes
	// spareLife is how long one waits. A store that writes little gives its space back.
	spareLife = 15 * time.Second
	// spillLife is that of one from level 0. Spills take those one by one, until the next merge is due.
	spillLife = time.Minute
)

// spares are files of tables that were merged, kept to be written over by new ones, as RocksDB
// recycles its logs. The disk then need not free blocks and find others, nor the kernel pages.
// Beside 60 MB/s of tables the 99th percentile of a log's sync was 3 ms instead of 7.
type spares struct {
	mu    sync.Mutex
	files []spare
	bytes int64
}

type spare struct {
	path  string
	bytes int64
	until time.Time
}

// keep takes the file of a table that nobody reads any more, for some time, if there is room for it.
func (s *spares) keep(path string, bytes int64, life time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if bytes < worthSpare || s.bytes+bytes > spareBytes || room(path, spareRoom) != nil || os.Rename(path, path+spareSuffix) != nil {
		return false
	}
	s.files, s.bytes = append(s.files, spare{path + spareSuffix, bytes, time.Now().Add(life)}), s.bytes+bytes
	return true
}

// reuse gives a name to the one that is nearest to a size; false if there is none.
func (s *spares) reuse(path string, bytes int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.files) == 0 {
		return false
	}
	off := func(f spare) int64 { return max(f.bytes-bytes, bytes-f.bytes) }
	f := slices.MinFunc(s.files, func(a, b spare) int { return cmp.Compare(off(a), off(b)) })
	if os.Rename(f.path, path) != nil {
		return false
	}
	s.forget(f)
	return true
}

// size returns the bytes of all.
func (s *spares) size() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytes
}

// forget takes one off the list. Under mu.
func (s *spares) forget(f spare) {
	s.files, s.bytes = slices.DeleteFunc(s.files, func(g spare) bool { return g.path == f.path }), s.bytes-f.bytes
}

// free removes those whose time is up by then, and says whether others are left. rest is
// that of durable.Remove.
func (s *spares) free(by time.Time, rest func(worked time.Duration)) (left bool, err error) {
	for {
		s.mu.Lock()
		i := slices.IndexFunc(s.files, func(f spare) bool { return !f.until.After(by) })
		if i < 0 {
			left = len(s.files) > 0
			s.mu.Unlock()
			return left, err
		}
		f := s.files[i]
		s.forget(f)
		s.mu.Unlock()
		err = errors.Join(err, durable.Remove(f.path, rest))
	}
}
