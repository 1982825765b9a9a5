package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"shardkv/store/memtable"
)

// The rows that batches delete lie anywhere, so to reclaim them writes all the others again.
// That waits until they are 1/erasedShare of the store, or 1/shortShare on a disk that is short.
const (
	erasedShare = 4
	shortShare  = 32
)

// A burst of deletions is worth a Reclaim from minBurst bytes on, and has ended once less than
// 1/burstEnd of them came between two calls.
const (
	minBurst = 4 << 20
	burstEnd = 16
)

// deletionBurst counts the bytes of deleted rows and of their tombstones since the last compaction
// by Reclaim. A store that is no longer written to would otherwise keep them for ever.
type deletionBurst struct {
	bytes atomic.Int64
	seen  atomic.Int64 // bytes at the last call of ended
}

// ended returns the bytes of the burst if it has ended, or 0.
func (b *deletionBurst) ended() int64 {
	bytes := b.bytes.Load()
	if bytes < minBurst || bytes-b.seen.Swap(bytes) > bytes/burstEnd {
		return 0
	}
	return bytes
}

func (b *deletionBurst) reset() {
	b.bytes.Store(0)
	b.seen.Store(0)
}

// DeleteSized is Delete for a row that exists with a value of about that length. It reads no table.
func (b *Batch) DeleteSized(row []byte, valueLen int64) {
	tombstone := memtable.Write{Row: row, Delete: true}
	if !b.unflushed(row) {
		b.erased += tombstone.Size() + valueLen
	}
	b.tombstones += tombstone.Size()
	b.set(tombstone)
}

// unflushed reports whether the last write of a row is in the batch or a memtable.
func (b *Batch) unflushed(row []byte) bool {
	b.settle()
	_, found := b.place[string(row)]
	if !found {
		_, found = b.inMemory(row)
	}
	return found
}

// takeErased takes up to so many bytes from those that batches have deleted.
func (db *database) takeErased(bytes int64) {
	for {
		old := db.erased.Load()
		if db.erased.CompareAndSwap(old, max(0, old-bytes)) {
			return
		}
	}
}

// erasedFile holds their number of bytes at the last checkpoint, in decimal; it is absent for
// none. It is not synced: a wrong number costs space, or one Reclaim.
const erasedFile = "ERASED"

// noteErased writes that file. The replay after a restart counts what is deleted later.
func (db *database) noteErased() {
	path := filepath.Join(db.dir, erasedFile)
	var err error
	if bytes := db.erased.Load(); bytes > 0 {
		err = os.WriteFile(path, strconv.AppendInt(nil, bytes, 10), 0o644)
	} else {
		err = os.Remove(path)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		db.conf.Log.Warn("note how much was deleted", "reason", err)
	}
}

// recallErased reads it; what cannot be read counts as none.
func (db *database) recallErased() {
	text, _ := os.ReadFile(filepath.Join(db.dir, erasedFile))
	if bytes, err := strconv.ParseInt(string(text), 10, 64); err == nil {
		db.erased.Store(max(0, bytes))
	}
}
