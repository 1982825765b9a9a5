package raftlog

import (
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"
)

// The errors that fail a replica. Package consensus exports and documents them.
var (
	ErrDataLoss = errors.New("data loss detected")
	ErrDamaged  = errors.New("damaged log")
	ErrStalled  = errors.New("replica stalled")
	ErrHangs    = fmt.Errorf("%w: the disk hangs", ErrStalled)
)

// guard fails the replica when the disk returns bad data, fails or hangs. The library panics if
// it cannot read the log or write a term; the guard ends the calling goroutine instead, which
// looks like a shutdown to the rest of the library.
type guard struct {
	armed atomic.Bool   // from NewRaft's return on; before, errors are returned
	fail  func(error)   // fails the replica; returns at once
	stall time.Duration // one write may take so long
}

// stop reports err and does not return once the guard is armed.
func (g *guard) stop(err error) error {
	if !g.armed.Load() {
		return err
	}
	g.fail(err)
	runtime.Goexit()
	return err
}

// watch fails the replica unless the returned function is called in time. The last quarter has
// its own timer, so that a process that was paused still gives its disk a chance.
func (g *guard) watch(what string) (returned func()) {
	const lastPart = 4
	var over atomic.Bool
	t := time.AfterFunc(g.stall-g.stall/lastPart, func() {
		time.AfterFunc(g.stall/lastPart, func() {
			if !over.Load() {
				g.fail(fmt.Errorf("%w: %s takes more than %v", ErrHangs, what, g.stall))
			}
		})
	})
	return func() {
		over.Store(true)
		t.Stop()
	}
}
