package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
)

const (
	leaseRenewal   = 4 * time.Second
	leaseTerm      = 12 * time.Second // the holder may write for so long after a renewal began
	leaseExpiry    = 15 * time.Second // another follower takes a lease that it saw unchanged for so long
	leasePoll      = time.Second
	releaseTimeout = 2 * time.Second
	forcedAttempts = 5 // to take a lease, each of which a renewal may overtake

	leasesDir = "leases/"
	// released ends the label of a lease that its holder has given up.
	released = ".released"
)

// lease is the lock of a bucket: a series to which its holder keeps adding. It needs neither
// synchronized clocks, overwrites nor conditional writes, which some servers ignore.
type lease struct {
	storage Storage
	id      string
	until   atomic.Pointer[time.Time] // the end of the term

	writing  chan struct{} // has an item during a renewal, so that two do not write the same name
	stop     context.CancelFunc
	renewing sync.WaitGroup
}

func acquireLease(ctx context.Context, s Storage, force bool) (lock, error) {
	l := &lease{storage: s, id: rand.Text(), writing: make(chan struct{}, 1)}
	held, err := l.take(ctx, force)
	for attempt := 1; force && isConflict(err) && attempt < forcedAttempts; attempt++ {
		_, err = l.take(ctx, force)
		held = true
	}
	if err != nil {
		return nil, err
	}
	ctx, l.stop = context.WithCancel(context.WithoutCancel(ctx))
	l.renewing.Go(func() {
		for wake.Sleep(ctx, leaseRenewal) {
			_ = l.renew(ctx) // guard reports a term that has ended
		}
	})
	if held && !wake.Sleep(ctx, leaseExpiry) {
		l.stop() // It is not released, so that the next attempt waits too.
		l.renewing.Wait()
		return nil, ctx.Err()
	}
	return l, nil
}

// take adds a lease, and says whether the term of another follower may still run.
func (l *lease) take(ctx context.Context, force bool) (held bool, err error) {
	var old string
	if force {
		old, held, err = l.newest(ctx)
	} else {
		old, err = l.awaitExpiry(ctx)
	}
	if err != nil {
		return false, err
	}
	if err := l.write(ctx, old, l.id); err != nil {
		return false, err
	}
	wake.Sleep(ctx, leasePoll) // of followers that start together, the one that is listed first wins
	// A second write outranks a renewal of the old holder that is still under way.
	return held, l.extend(ctx, l.id)
}

func (l *lease) series() series { return series{l.storage, leasesDir} }

// awaitExpiry returns the newest lease once nobody holds it. It counts polls instead of time, since
// the holder cannot renew during an outage.
func (l *lease) awaitExpiry(ctx context.Context) (string, error) {
	first, held, err := l.newest(ctx)
	name := first
	for polls := 0; err == nil && held && polls < int(leaseExpiry/leasePoll); polls++ {
		if !wake.Sleep(ctx, leasePoll) {
			return "", ctx.Err()
		}
		name, held, err = l.newest(ctx)
		if err == nil && held && name != first {
			return "", inUseError(l.storage)
		}
	}
	return name, err
}

// newest returns the newest lease, which changes at each renewal, and whether somebody holds it.
func (l *lease) newest(ctx context.Context) (name string, held bool, err error) {
	name, err = l.series().newest(ctx)
	return name, name != "" && !strings.HasSuffix(name, released), err
}

func (l *lease) write(ctx context.Context, old, label string) error {
	until := time.Now().Add(leaseTerm)
	err := l.series().replace(ctx, old, label, fmt.Appendln(nil, until.UTC().Format(TimeLayout)))
	if err == nil {
		l.until.Store(&until)
	}
	return err
}

// check returns the newest lease, and fails if another follower has taken one, even if that has ended.
func (l *lease) check(ctx context.Context) (string, error) {
	name, err := l.series().newest(ctx)
	if err == nil && name != "" && labelOf(name) != l.id {
		return "", inUseError(l.storage)
	}
	return name, err
}

// extend adds a lease with a label, unless another follower has taken over.
func (l *lease) extend(ctx context.Context, label string) error {
	l.writing <- struct{}{}
	defer func() { <-l.writing }()
	name, err := l.check(ctx)
	if err != nil {
		return err
	}
	return l.write(ctx, name, label)
}

func (l *lease) renew(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaseTerm-leaseRenewal)
	defer cancel()
	return l.extend(ctx, l.id)
}

func (l *lease) remaining() time.Duration { return time.Until(*l.until.Load()) }

func (l *lease) guard(ctx context.Context, fn func(context.Context) error) error {
	_, err := l.check(ctx)
	if err == nil && l.remaining() < leaseRenewal {
		err = l.renew(ctx)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		for wake.Sleep(ctx, l.remaining()) {
			if l.remaining() <= 0 {
				return
			}
		}
	}()
	err = fn(ctx)
	if errors.Is(err, context.Canceled) && l.remaining() <= 0 {
		return fmt.Errorf("%s could not be written for %v", l.storage.path(leasesDir), leaseTerm)
	}
	return err
}

func (l *lease) withReserve(write func() error) error { return write() }

func (l *lease) release() {
	l.stop()
	l.renewing.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	_ = l.extend(ctx, l.id+released) // else it expires
}
