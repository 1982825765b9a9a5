package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
)

const (
	leaseRenewal = 4 * time.Second
	leaseTerm    = 12 * time.Second // the holder may write for so long after a renewal began
	leaseExpiry  = 15 * time.Second // another follower takes a lease that it saw unchanged for so long
	leasePoll    = time.Second
	maxLease     = 256 // bytes
)

// lease is the lock of a bucket: an object that its holder keeps rewriting. It needs
// neither synchronized clocks nor conditional writes, which some servers ignore.
type lease struct {
	storage Storage
	id      string
	until   atomic.Pointer[time.Time] // the end of the term

	stop     context.CancelFunc
	renewing sync.WaitGroup
}

func acquireLease(ctx context.Context, s Storage) (lock, error) {
	l := &lease{storage: s, id: rand.Text()}
	if err := l.awaitExpiry(ctx); err != nil {
		return nil, err
	}
	if err := l.write(ctx); err != nil {
		return nil, err
	}
	wake.Sleep(ctx, leasePoll) // of followers that start together, the last to write wins
	if err := l.check(ctx); err != nil {
		return nil, err
	}
	ctx, l.stop = context.WithCancel(context.WithoutCancel(ctx))
	l.renewing.Go(func() {
		for wake.Sleep(ctx, leaseRenewal) {
			_ = l.renew(ctx) // guard reports a term that has ended
		}
	})
	return l, nil
}

// awaitExpiry counts polls instead of time, since the holder cannot renew during an outage.
func (l *lease) awaitExpiry(ctx context.Context) error {
	first, err := l.read(ctx)
	if first == "" || err != nil {
		return err
	}
	for range leaseExpiry / leasePoll {
		if !wake.Sleep(ctx, leasePoll) {
			return ctx.Err()
		}
		current, err := l.read(ctx)
		if current == "" || err != nil {
			return err
		}
		if current != first {
			return inUseError(l.storage)
		}
	}
	return nil
}

// read returns "" if nobody has the lease.
func (l *lease) read(ctx context.Context) (string, error) {
	data, err := l.storage.get(ctx, lockName, maxLease)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(data), err
}

func (l *lease) write(ctx context.Context) error {
	until := time.Now().Add(leaseTerm)
	err := l.storage.put(ctx, lockName, fmt.Appendln(nil, l.id, until.UTC().Format(TimeLayout)))
	if err == nil {
		l.until.Store(&until)
	}
	return err
}

// check fails if another follower has the lease.
func (l *lease) check(ctx context.Context) error {
	current, err := l.read(ctx)
	if err == nil && current != "" && !strings.HasPrefix(current, l.id) {
		return inUseError(l.storage)
	}
	return err
}

func (l *lease) renew(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaseTerm-leaseRenewal)
	defer cancel()
	if err := l.check(ctx); err != nil {
		return err
	}
	return l.write(ctx)
}

func (l *lease) remaining() time.Duration { return time.Until(*l.until.Load()) }

func (l *lease) guard(ctx context.Context, fn func(context.Context) error) error {
	err := l.check(ctx)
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
		return fmt.Errorf("%s could not be written for %v", l.storage.path(lockName), leaseTerm)
	}
	return err
}

func (l *lease) withReserve(write func() error) error { return write() }

func (l *lease) release() {
	l.stop()
	l.renewing.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if l.check(ctx) == nil {
		_ = l.storage.remove(ctx, lockName) // else it expires
	}
}
