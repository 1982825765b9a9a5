package fault

import (
	"errors"
	"log/slog"
	"testing"
)

// A bug in a scan's callback must not get the replica deleted as damaged.
func TestGuardTellsPanicsApart(t *testing.T) {
	l := NewLatch("dir", slog.New(slog.DiscardHandler))
	func() {
		defer func() {
			if r := recover(); r != "bug" || l.Err() != nil {
				t.Errorf("a callback's panic: recovered %v, latch %v", r, l.Err())
			}
		}()
		_ = l.Guard(func() error { defer PassPanic(); panic("bug") })
	}()
	err := l.Guard(func() error { panic("index out of range") })
	l.Set(ErrClosed)
	if <-l.Done(); !errors.Is(err, ErrDamaged) || l.Err() != err {
		t.Errorf("a reader's panic: %v, latch %v", err, l.Err())
	}
}
