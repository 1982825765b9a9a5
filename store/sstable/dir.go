package sstable

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/ristretto/v2/z"

	"shardkv/internal/base/durable"
	"shardkv/store/fault"
)

const (
	// RecycledSuffix marks the file of an obsolete table that waits for reuse.
	RecycledSuffix = ".spare"
	// RecycleFree is the free space below which no file is kept for reuse.
	RecycleFree = 16 * maxRecycled

	minRecycled = durable.Step // bytes of one file
	maxRecycled = 256 << 20    // bytes of all: about the inputs of a level 0 compaction
)

// Dir names the new tables of a directory and recycles the files of obsolete
// ones, as RocksDB does with its logs. Overwriting a file frees and allocates
// no blocks, which would delay the syncs of the Raft log.
type Dir struct {
	path   string
	lastID atomic.Uint64

	mu    sync.Mutex
	files []recycled
	bytes int64
}

type recycled struct {
	path  string
	bytes int64
	until time.Time
}

// NewDir returns a Dir whose new tables have ids above lastID.
func NewDir(path string, lastID uint64) *Dir {
	d := &Dir{path: path}
	d.lastID.Store(lastID)
	return d
}

// Release drops a reference to a table that no level has any more, so that
// nobody can take a new one. With the last reference the file is kept for reuse
// during ttl, or else removed in steps, where Badger would free it all at once.
func (d *Dir) Release(t *Table, ttl time.Duration, throttle func(worked time.Duration)) error {
	if t.refs.Add(-1) > 0 {
		return nil
	}
	err := errors.Join(z.Munmap(t.Data), t.Fd.Close())
	if ttl > 0 && d.recycle(t.Filename(), t.Size(), ttl) {
		return err
	}
	return errors.Join(err, durable.Remove(t.Filename(), throttle))
}

func (d *Dir) recycle(path string, bytes int64, ttl time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if bytes < minRecycled || d.bytes+bytes > maxRecycled || fault.CheckSpace(path, RecycleFree) != nil ||
		os.Rename(path, path+RecycledSuffix) != nil {
		return false
	}
	d.files, d.bytes = append(d.files, recycled{path + RecycledSuffix, bytes, time.Now().Add(ttl)}), d.bytes+bytes
	return true
}

// reuse renames the recycled file that is nearest in size to path, if there is one.
func (d *Dir) reuse(path string, bytes int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.files) == 0 {
		return false
	}
	distance := func(f recycled) int64 { return max(f.bytes-bytes, bytes-f.bytes) }
	f := slices.MinFunc(d.files, func(a, b recycled) int { return cmp.Compare(distance(a), distance(b)) })
	if os.Rename(f.path, path) != nil {
		return false
	}
	d.take(slices.Index(d.files, f))
	return true
}

// take removes file i from the list and returns its path. The caller holds mu.
func (d *Dir) take(i int) string {
	f := d.files[i]
	d.files, d.bytes = slices.Delete(d.files, i, i+1), d.bytes-f.bytes
	return f.path
}

// RecycledBytes returns the size of the files that wait for reuse.
func (d *Dir) RecycledBytes() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.bytes
}

// Purge removes the recycled files that expire by a time.
func (d *Dir) Purge(by time.Time, throttle func(worked time.Duration)) (err error) {
	for {
		d.mu.Lock()
		i := slices.IndexFunc(d.files, func(f recycled) bool { return !f.until.After(by) })
		if i < 0 {
			d.mu.Unlock()
			return err
		}
		path := d.take(i)
		d.mu.Unlock()
		err = errors.Join(err, durable.Remove(path, throttle))
	}
}
