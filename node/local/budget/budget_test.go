package budget

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/node/router/deadline"
)

const mib = 1 << 20

type client struct {
	since   time.Time // zero: it makes progress
	evicted atomic.Bool
}

func (c *client) Evict() { c.evicted.Store(true) }

func (c *client) Stalled() time.Duration {
	if c.since.IsZero() {
		return 0
	}
	return time.Since(c.since)
}

func hold(t *testing.T, p *Pool, c Client, n int64) *Lease {
	t.Helper()
	l := p.Lease(c)
	if err := l.Grow(t.Context(), n); err != nil {
		t.Fatal(err)
	}
	return l
}

// Holders that all need more than is left must finish, within the limit plus one of them.
func TestGrowingHoldersFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("work", 16*mib)
		var wg sync.WaitGroup
		for seed := range uint64(200) {
			wg.Go(func() {
				r, l := rand.New(rand.NewPCG(seed, 0)), p.Lease(nil)
				for range 3 {
					for range 20 {
						if err := l.Grow(t.Context(), r.Int64N(mib)); err != nil {
							t.Error(err)
						}
						if used := p.Stats().Used; used > 36*mib {
							t.Errorf("%d MiB are used", used/mib)
						}
						<-time.After(time.Duration(r.IntN(1000)))
					}
					l.Release()
				}
			})
		}
		wg.Wait()
		if s := p.Stats(); s.Used != 0 || s.Waiting != 0 || s.Waits == 0 || s.Refusals != 0 {
			t.Errorf("afterwards: %+v", s)
		}
	})
}

func TestWaitersAreServedByAgeAndSmallOnesPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("work", 8*mib)
		old, filler, over := hold(t, p, nil, mib), hold(t, p, nil, 4*mib), hold(t, p, nil, 8*mib)
		order := make(chan int, 3)
		for i, l := range []*Lease{p.Lease(nil), p.Lease(nil), old} {
			go func() {
				if l.Grow(t.Context(), 6*mib) == nil {
					order <- i
					l.Release()
				}
			}()
			synctest.Wait()
		}
		if !p.Lease(nil).TryGrow(smallLease) {
			t.Error("a small lease has to wait")
		}
		filler.Release()
		if p.Lease(nil).TryGrow(mib) {
			t.Error("a large lease overtook the queue")
		}
		over.Release()
		if got := []int{<-order, <-order, <-order}; !slices.Equal(got, []int{2, 0, 1}) {
			t.Errorf("served in the order %v", got)
		}
	})
}

func TestRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Limits{Work: 8 * mib}).Work
		over := hold(t, p, nil, 8*mib)
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		start := time.Now()
		for _, err := range []error{over.Grow(ctx, 8*mib+1), p.Lease(nil).Grow(ctx, 6*mib)} {
			if r, ok := errors.AsType[Refusal](err); !ok || !strings.HasPrefix(string(r), "OOM ") || !strings.Contains(string(r), "overload") {
				t.Errorf("got %v", err)
			}
		}
		if took, s := time.Since(start), p.Stats(); took != 2*time.Second || s.Refusals != 2 || s.Waiting != 0 {
			t.Errorf("after %v: %+v", took, s)
		}
	})
}

func TestStalledClientsAreEvictedOnlyForWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, now := NewPool("client_output", 16*mib), time.Now()
		subscriber, busy, idle, overdrawn := &client{since: now}, &client{}, &client{since: now}, &client{since: now}
		hold(t, p, subscriber, mib)
		hold(t, p, busy, 4*mib)
		hold(t, p, idle, 5*mib)
		hold(t, p, overdrawn, 20*mib)
		if <-time.After(time.Minute); idle.evicted.Load() {
			t.Error("evicted although nobody waits")
		}
		hold(t, p, nil, 4*mib)
		synctest.Wait()
		if subscriber.evicted.Load() || busy.evicted.Load() || !idle.evicted.Load() || !overdrawn.evicted.Load() {
			t.Error("the wrong clients were evicted")
		}
	})
}

func TestChargeEvictsTheLargest(t *testing.T) {
	p, small, large := NewPool("client_output", 8*mib), &client{}, &client{}
	a, b := p.Lease(small), p.Lease(large)
	b.Charge(6 * mib)
	a.Charge(3 * mib)
	if small.evicted.Load() || !large.evicted.Load() || b.Grow(t.Context(), mib) == nil {
		t.Error("the largest was not evicted")
	}
	b.Release()
	c := p.Lease(nil)
	a.Move(c, 3*mib)
	if used := p.Stats().Used; used != 3*mib-Allowance || c.Held() != 3*mib {
		t.Errorf("%d bytes are used, %d were moved", used, c.Held())
	}
}

// If this fails, an ordinary transaction is refused while the largest requests take turns.
func TestMediumLeasesPassPatientOnes(t *testing.T) {
	p := NewPool("work", 64<<20)
	patient := deadline.WithPatience(t.Context(), t.Context(), new(atomic.Uint64))
	for range 2 { // the second overdraws
		if err := p.Lease(nil).Grow(patient, 40<<20); err != nil {
			t.Fatal(err)
		}
	}
	if !p.Lease(nil).TryGrow(2<<20) || p.Lease(nil).TryGrow(mediumLease+1) {
		t.Errorf("%+v", p.Stats())
	}
}

// Small leases that keep coming must not pass those that already wait.
func TestSmallLeasesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("commands", 16*mib)
		var clients sync.WaitGroup
		for range 300 {
			clients.Go(func() {
				for range 100 {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					l := p.Lease(nil)
					err := l.Grow(ctx, 100_000)
					cancel()
					if err != nil {
						t.Error(err)
						return
					}
					<-time.After(time.Duration(50+rand.N(50)) * time.Millisecond)
					l.Release()
				}
			})
		}
		clients.Wait()
	})
}

// Requests that arrive piece by piece begin as small leases. Their flood must leave room for many to run at once.
func TestFloodOfGrowingLeases(t *testing.T) {
	const size, work = 256 << 10, 10 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("client_output", 32*mib)
		var wg sync.WaitGroup
		var done atomic.Int64
		end := time.Now().Add(400 * work)
		for range 1000 {
			wg.Go(func() {
				for l := p.Lease(nil); time.Now().Before(end); l.Release() {
					for l.Held() < size {
						if err := l.Grow(t.Context(), max(l.Held(), Allowance)); err != nil {
							t.Error(err)
						}
						<-time.After(time.Microsecond)
					}
					<-time.After(work)
					done.Add(1)
				}
			})
		}
		<-time.After(300 * work)
		before := done.Load()
		<-time.After(100 * work)
		if running := (done.Load() - before) / 100; running < 12 {
			t.Errorf("%d requests run at a time, although an eighth of the pool holds 16", running)
		}
		if used := p.Stats().Used; used > 32*mib {
			t.Errorf("%d MiB are used", used/mib)
		}
		wg.Wait()
	})
}
