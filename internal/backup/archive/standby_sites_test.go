package archive

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
)

// This file has the faults of TestStandbySeeds that concern the owner of the destination: writes
// that stall, and sites that go down and return in part.

// processStorage is the destination as one process sees it. A write that stalls ends the process, which
// keeps its lock until the write has taken effect.
type processStorage struct {
	*memStorage
	w       *standbyWorld
	c       *simCluster
	life    context.Context
	kill    context.CancelFunc
	stalled atomic.Pointer[func()]
}

func (s *processStorage) overwrites() bool { return s.w.locks != "" }

func (s *processStorage) lock(ctx context.Context, force bool) (l lock, err error) {
	if s.overwrites() {
		l, err = s.w.locks.lock(ctx, force)
	} else {
		l, err = acquireLease(ctx, s, force)
	}
	if err != nil {
		return nil, err
	}
	return processLock{l, s}, nil
}

type processLock struct {
	lock
	s *processStorage
}

func (l processLock) release() {
	l.s.resume()
	l.lock.release()
}

func (s *processStorage) put(ctx context.Context, name string, data []byte) error {
	if s.life.Err() != nil {
		return errOutage
	}
	if stall := s.w.stallOf(s.c, name); stall > 0 {
		s.kill()
		s.stalled.Store(new(func() {
			wake.Sleep(s.w.ctx, stall)
			_ = s.memStorage.put(s.w.ctx, name, data)
		}))
		return errOutage
	}
	err := s.memStorage.put(ctx, name, data)
	if s.w.diesAfter(s.c, name) {
		s.kill()
	}
	return err
}

func (s *processStorage) remove(ctx context.Context, name string) error { return s.put(ctx, name, nil) }

// resume waits for the write that has stalled, if there is one.
func (s *processStorage) resume() {
	if write := s.stalled.Swap(nil); write != nil {
		(*write)()
	}
}

// stallOf returns how long a write stalls, or 0. That is longer than any lock is waited for.
func (w *standbyWorld) stallOf(c *simCluster, file string) (stall time.Duration) {
	w.locked(func() {
		odds := 600
		if c.stalls && !strings.HasPrefix(file, leasesDir) && !strings.HasPrefix(file, dataDir) {
			odds = 2
		}
		if w.faulty && w.IntN(odds) == 0 {
			stall = time.Duration(20+w.IntN(40)) * time.Second
			c.stalls = false
			w.stallsEnd = time.Now().Add(time.Minute)
			w.reached["stalled writes"]++
		}
	})
	return stall
}

// stallFollow lasts until a write of a cluster's follow has stalled.
func (w *standbyWorld) stallFollow(c *simCluster) {
	w.locked(func() { c.stalls = true })
	w.await("STUCK", "a write of "+c.id, func() bool { return !c.stalls })
}

// awaitStalls lasts until the writes that have stalled so far have taken effect.
func (w *standbyWorld) awaitStalls() {
	var end time.Time
	w.locked(func() { end = w.stallsEnd })
	wake.Sleep(w.ctx, time.Until(end))
}

// loseAStalledPrimary promotes by force while a write of the old follow is under way. That follow is the last at its site.
func (w *standbyWorld) loseAStalledPrimary() {
	w.stallFollow(w.primary)
	w.hold(w.primary)
	w.promoteByForce()
	w.awaitStalls()
	w.hold(nil)
	w.locked(func() { w.reached["promotions during a stall"]++ })
	w.discardOldPrimary("STALLED")
}

// powerOff ends all processes of the primary, once it knows of its standby.
func (w *standbyWorld) powerOff() {
	c := w.primary
	w.await("STUCK", "the registration", func() bool { return c.states().Registered() })
	w.hold(c)
	w.locked(func() {
		w.deliverLate()
		c.off = true
	})
}

// powerOn starts the nodes of a site, but not its follow. One of several groups may come later.
func (w *standbyWorld) powerOn(c *simCluster) {
	w.locked(func() {
		c.off = false
		if len(c.groups) > 1 && w.IntN(2) == 0 {
			c.down = shard.GID(1 + w.IntN(len(c.groups)))
		}
		for _, g := range c.groups {
			c.boot(g)
		}
	})
}

// loseThePrimaryForAWhile promotes by force, and has the old site return without its follow.
func (w *standbyWorld) loseThePrimaryForAWhile() {
	old := w.primary
	w.powerOff()
	w.promoteByForce()
	w.powerOn(old)
	wake.Sleep(w.ctx, 10*time.Second)
	w.locked(func() {
		if old.states().AnyOpen() {
			w.fail("RETURNED", "%s is open without its follow: %+v", old.id, old.states())
		}
		w.reached["returns without follow"]++
	})
	w.hold(nil)
	wake.Sleep(w.ctx, time.Duration(w.intN(10))*time.Second)
	w.locked(func() { old.down = 0 })
	w.discardOldPrimary("DEPOSED")
}

// restartThePrimary expects its follow to open each group that has returned.
func (w *standbyWorld) restartThePrimary() {
	c := w.primary
	w.powerOff()
	w.powerOn(c)
	w.hold(nil)
	allOpen := func() bool {
		for s, state := range c.states() {
			if state.Closed() && c.config.Owners[s] != c.down {
				return false
			}
		}
		return true
	}
	w.await("STUCK", "the groups that have returned to open", allOpen)
	w.locked(func() { c.down = 0 })
	w.await("STUCK", "all groups to open", allOpen)
	w.locked(func() { w.reached["restarts of the primary"]++ })
}

// loseAPrimaryThatIsConfirmed promotes by force while the confirmation of a restarted primary is on its way.
func (w *standbyWorld) loseAPrimaryThatIsConfirmed() {
	old := w.primary
	w.powerOff()
	w.powerOn(old)
	w.locked(func() {
		old.down = 0
		old.stallsOpening = true
		old.stalledOpening.Next = nil
	})
	w.hold(nil)
	w.await("STUCK", "a confirmation", func() bool { return old.stalledOpening.Next != nil })
	if w.t.Failed() { // There may be no request to deliver.
		return
	}
	w.hold(old)
	w.promoteByForce()
	w.locked(func() {
		old.stallsOpening = false
		_ = old.changeRoles(old.stalledOpening)
		if old.states().AnyOpen() {
			w.fail("CONFIRMED", "%s has opened after it was replaced: %+v", old.id, old.states())
		}
		w.reached["late confirmations"]++
	})
	w.hold(nil)
	w.discardOldPrimary("DEPOSED")
}
