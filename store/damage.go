package store

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"

	"shardkv/internal/version"
)

// health is the first fault of a generation.
type health struct {
	failed atomic.Pointer[error]
	ended  context.Context // done once failed is set
	end    context.CancelFunc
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

// guard runs a read of the mapped tables, and fails the database if that meets damage or a
// page that the disk does not deliver. The kernel tells of the latter by SIGBUS, which would
// end the process with all its replicas.
func (db *database) guard(read func() error) (err error) {
	if err := db.fault(); err != nil {
		return err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch r := recover().(type) {
		case nil:
			return
		case callerPanic:
			panic(r.value)
		case pageFault: // no damage: the disk may be back soon
			db.fail(fmt.Errorf("store: %s: the disk does not deliver a page of a table", db.dir))
		default: // an index has changed since it was checked
			db.fail(fmt.Errorf("%w: %s: panic while reading: %v", ErrDamaged, db.dir, r))
		}
		err = db.fault()
	}()
	if err = read(); unreadable(err) {
		db.fail(err)
	}
	return err
}

// pageFault is the panic that debug.SetPanicOnFault asks for.
type pageFault interface{ Addr() uintptr }

// callerPanic carries a panic of a Scan's callback past guard.
type callerPanic struct{ value any }

// badFile names the file of a failed check, which counts as damage unless the
// format is unknown. It returns nil for nil.
func badFile(path string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, version.ErrUnknown):
		return fmt.Errorf("store: %s: %w", path, err)
	}
	return fmt.Errorf("%w: %s: %w", ErrDamaged, path, err)
}

// unreadable reports whether err means damaged data or an unknown format.
func unreadable(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, version.ErrUnknown)
}
