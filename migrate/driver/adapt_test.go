package driver

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/shard"
	"shardkv/migrate/pace"
)

// Auto yields to clients that feel the pulls and has the machine when they go;
// who leaves or comes back in between is not taken for clients.
func TestAuto(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(1<<30, []shard.GID{2}, []shard.GID{1})
		g.call = func(ctx context.Context, _ shard.GID) error {
			<-time.After(200 * time.Microsecond)
			return ctx.Err()
		}
		_, stop := g.start(t, 2)
		defer stop()
		var latencies atomic.Pointer[pace.Latencies]
		latencies.Store(&pace.Latencies{})
		var rate atomic.Int64
		d, stop := g.start(t, 1, func(c *Config) {
			c.Rate = fixedRate(Auto)
			c.Metrics.Paced = func(r int64) { rate.Store(r) }
			c.Foreground = func(_ context.Context, donors []shard.GID) map[string]pace.Latencies {
				return map[string]pace.Latencies{"a": *latencies.Load()}
			}
		})
		defer stop()
		pass(3 * time.Second)
		if got := rate.Load(); got < pace.Start+pace.Start/2 {
			t.Errorf("%d bytes/s without clients", got)
		}
		serve := func(seconds int, took time.Duration) (least, most int64) {
			least = 1 << 50
			for range seconds * 4 {
				l := *latencies.Load()
				l[pace.Bucket(took)] += 500
				latencies.Store(&l)
				pass(250 * time.Millisecond)
				least, most = min(least, rate.Load()), max(most, rate.Load())
			}
			return least, most
		}
		if least, _ := serve(4, time.Millisecond); least != 0 {
			t.Errorf("no pause when clients came: %d bytes/s", least)
		}
		pieces := d.pulled.Load()
		serve(1, time.Millisecond)
		if _, most := serve(8, 50*time.Millisecond); most > pace.Start+2<<20 || rate.Load() > pace.Start {
			t.Errorf("up to %d bytes/s, then %d, although clients suffer", most, rate.Load())
		}
		if d.pulled.Load() == pieces {
			t.Error("nothing is pulled while clients are there")
		}
		latencies.Store(&pace.Latencies{}) // the node was started anew
		pass(5 * time.Second)
		if got := rate.Load(); got < 2*pace.Start {
			t.Errorf("%d bytes/s after they left", got)
		}
	})
}

// If this fails, a node that answers every other time only, since a pull leaves it no
// more, has its clients pass for gone, and the pull takes the rest.
func TestSourceThatOftenIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(1<<30, []shard.GID{2}, []shard.GID{1})
		_, stop := g.start(t, 2)
		defer stop()
		var rate atomic.Int64
		_, stop = g.start(t, 1, func(c *Config) {
			c.Rate, c.Donors = fixedRate(Auto), &losing{groups: g}
			c.Metrics.Paced = func(r int64) { rate.Store(r) }
			start, calls := time.Now(), 0
			c.Foreground = func(context.Context, []shard.GID) map[string]pace.Latencies {
				if calls++; calls%2 == 0 {
					return nil
				}
				return map[string]pace.Latencies{"a": {2 * uint64(time.Since(start).Milliseconds())}}
			}
		})
		defer stop()
		for range 8 * 4 {
			pass(250 * time.Millisecond)
			if got := rate.Load(); got > pace.Start+5<<20 {
				t.Fatalf("%d bytes/s beside clients", got)
			}
		}
	})
}

// No more shards are pulled at once than the setting says, however many donors
// there are.
func TestParallelPulls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(3, []shard.GID{2, 3, 4, 5, 2, 3, 4, 5}, []shard.GID{1, 1, 1, 1, 1, 1, 1, 1})
		g.call = func(ctx context.Context, _ shard.GID) error {
			<-time.After(50 * time.Millisecond)
			return ctx.Err()
		}
		for gid := shard.GID(2); gid <= 5; gid++ {
			_, stop := g.start(t, gid)
			defer stop()
		}
		d, stop := g.start(t, 1, func(c *Config) { c.Pulls = 2 })
		defer stop()
		under := 0
		for range 200 {
			pass(20 * time.Millisecond)
			d.mu.Lock()
			n := 0
			for _, pulls := range d.pulls {
				n += pulls
			}
			d.mu.Unlock()
			if under = max(under, n); n > 2 {
				t.Fatalf("%d shards are pulled at once, 2 may be", n)
			}
		}
		pass(20 * time.Second)
		if !g.settled(1, 2, 3, 4, 5) || under != 2 {
			t.Errorf("settled %v, at most %d at once", g.settled(1, 2, 3, 4, 5), under)
		}
	})
}

func fixedRate(bytesPerSecond int64) func() int64 { return func() int64 { return bytesPerSecond } }
