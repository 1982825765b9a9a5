package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4/y"
)

// Badger 4.9.6 checks a block's checksum when it reads it and then drops the
// error: a point read goes on to older tables or says "not found"
// (level_handler.go get), an iterator takes the block for the end of its table.
// The only trace is the text of y.ErrChecksumMismatch, which is formatted in the
// goroutine that met the fault, before it goes on. So we put our own error in
// that variable and count its formatting. A scan or a merge that finds the count changed
// verifies the tables before it believes its result; lookup.go checks its blocks itself.
var mismatches atomic.Uint64

type mismatch struct{ error }

func (m mismatch) Error() string {
	mismatches.Add(1)
	return m.error.Error()
}

func (m mismatch) Unwrap() error { return m.error }

func init() { y.ErrChecksumMismatch = mismatch{y.ErrChecksumMismatch} }

// health is the first fault of a generation.
type health struct {
	suspicion sync.Mutex
	begun     atomic.Uint64 // readings of all tables, because of a suspicion
	passed    uint64        // the number of the last that found nothing; under suspicion
	failed    atomic.Pointer[error]
	ended     context.Context // done once failed is set
	end       context.CancelFunc
}

func newHealth() health {
	ended, end := context.WithCancel(context.Background())
	return health{ended: ended, end: end}
}

func (h *health) fault() error {
	if err := h.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// fail makes the first fault stick.
func (db *database) fail(err error) {
	if !db.failed.CompareAndSwap(nil, &err) {
		return
	}
	db.end()
	if !errors.Is(err, ErrClosed) && !errors.Is(err, ErrReplaced) {
		db.conf.Log.Error("store failed", "dir", db.dir, "reason", err)
	}
}

// suspect reads all tables and fails the database if one is damaged. Those who suspect
// something at the same time, as when another database of this process has a damaged block,
// share a reading that began after they did.
func (db *database) suspect() bool {
	before := db.begun.Load()
	db.suspicion.Lock()
	defer db.suspicion.Unlock()
	switch {
	case db.fault() != nil:
		return true
	case db.passed > before:
		return false
	}
	number := db.begun.Add(1)
	if err := db.checkTables(context.Background(), 0); err != nil {
		db.fail(err)
		return true
	}
	db.passed = number
	return false
}

// checkTables reads every table once.
func (db *database) checkTables(ctx context.Context, bytesPerSecond int64) error {
	pace := &pacer{bytesPerSecond: bytesPerSecond}
	for _, t := range db.bdb.Tables() {
		if err := checkTable(ctx, tablePath(db.dir, t.ID), pace); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// guard runs a read of Badger. It repeats the read if some block failed its
// checksum meanwhile and it was not one of ours, and turns a panic inside Badger,
// which a block damaged in its framing causes, into a fault.
func (db *database) guard(read func() error) error {
	for {
		if err := db.fault(); err != nil {
			return err
		}
		seen := mismatches.Load()
		err := db.unpanic(read)
		if mismatches.Load() == seen {
			return err
		}
		if db.suspect() {
			return db.fault()
		}
	}
}

func (db *database) unpanic(read func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			if foreign, ok := r.(callerPanic); ok {
				panic(foreign.value)
			}
			if !db.suspect() {
				db.fail(fmt.Errorf("%w: %s: panic while reading: %v", ErrDamaged, db.dir, r))
			}
			err = db.fault()
		}
	}()
	return read()
}

// callerPanic carries a panic of a Scan's callback past unpanic.
type callerPanic struct{ value any }
