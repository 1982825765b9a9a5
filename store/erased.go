package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
)

// The rows that batches delete lie anywhere, so to reclaim them writes all the others again.
// That waits until they are 1/erasedShare of the store, or 1/shortShare on a disk that is short.
const (
	erasedShare = 4
	shortShare  = 32
)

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
