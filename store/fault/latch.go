package fault

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
)

// Latch keeps the first fatal error of a database.
type Latch struct {
	dir  string
	log  *slog.Logger
	err  atomic.Pointer[error]
	done chan struct{}
}

// NewLatch returns the latch of the database in dir.
func NewLatch(dir string, log *slog.Logger) *Latch {
	return &Latch{dir: dir, log: log, done: make(chan struct{})}
}

// Err returns the error that was set, or nil.
func (l *Latch) Err() error {
	if err := l.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Done is closed once an error is set.
func (l *Latch) Done() <-chan struct{} { return l.done }

// Set keeps err unless an earlier error is set.
func (l *Latch) Set(err error) {
	if !l.err.CompareAndSwap(nil, &err) {
		return
	}
	close(l.done)
	if !errors.Is(err, ErrClosed) && !errors.Is(err, ErrReplaced) {
		l.log.Error("store failed", "dir", l.dir, "reason", err)
	}
}

// Guard runs a read of mapped tables and sets the latch if it meets unreadable
// data or an I/O error. The kernel reports the latter by SIGBUS, which would
// otherwise end the process with all its replicas.
func (l *Latch) Guard(read func() error) (err error) {
	if err := l.Err(); err != nil {
		return err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch r := recover().(type) {
		case nil:
			return
		case callerPanic:
			panic(r.value)
		case pageFault:
			l.Set(fmt.Errorf("store: %s: %w", l.dir, ErrIO))
		default: // an index has changed since it was checked
			l.Set(BadFile(l.dir, fmt.Errorf("panic while reading: %v", r)))
		}
		err = l.Err()
	}()
	if err = read(); Unreadable(err) || errors.Is(err, ErrIO) {
		l.Set(err)
	}
	return err
}

// PassPanic, deferred around a callback inside Guard, keeps the callback's own
// panic from being taken for damage.
func PassPanic() { pass(recover()) }

// PassPanicIf is PassPanic around many calls. calling is set during each.
func PassPanicIf(calling *bool) {
	if *calling {
		pass(recover())
	}
}

func pass(recovered any) {
	switch r := recovered.(type) {
	case nil:
	case pageFault:
		panic(r)
	default:
		panic(callerPanic{r})
	}
}

// pageFault is the panic that debug.SetPanicOnFault asks for.
type pageFault interface{ Addr() uintptr }

type callerPanic struct{ value any }
