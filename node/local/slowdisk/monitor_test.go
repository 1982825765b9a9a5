package slowdisk

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/calltest"
)

const slower = 200 * time.Millisecond

// host is a node whose syncs take a millisecond plus its delay.
type host struct {
	*Monitor
	delay                      atomic.Int64
	idle                       atomic.Bool
	probes, queries, handovers atomic.Int32
}

func (h *host) setDelay(d time.Duration) { h.delay.Store(int64(d)) }

func (h *host) sync(ctx context.Context) time.Duration {
	took := time.Millisecond + time.Duration(h.delay.Load())
	wake.Sleep(ctx, took)
	return took
}

func startHost(ctx context.Context, net *calltest.Network, name string, others ...string) *host {
	h := new(host)
	h.Monitor = New(Config{
		Self: name, Net: net.Port(name), Log: slog.New(slog.DiscardHandler),
		HandOver: func(context.Context, []string) { h.handovers.Add(1) },
		Probe: func() error {
			h.probes.Add(1)
			h.sync(ctx)
			return nil
		},
		Voters: func() []string {
			h.queries.Add(1)
			return others
		},
	})
	go h.Run(ctx)
	go func() {
		for wake.Sleep(ctx, 50*time.Millisecond) {
			if !h.idle.Load() {
				h.Observe(h.sync(ctx), 100)
			}
		}
	}()
	return h
}

// withHosts runs a test on three voters that have been healthy for a minute.
func withHosts(t *testing.T, test func(t *testing.T, a, b, c *host)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, net := t.Context(), new(calltest.Network)
		a, b, c := startHost(ctx, net, "a", "b", "c"), startHost(ctx, net, "b", "a", "c"), startHost(ctx, net, "c", "a", "b")
		<-time.After(time.Minute)
		test(t, a, b, c)
	})
}

func TestSlowDiskHandsOverUntilItRecovers(t *testing.T) {
	for _, c := range []struct {
		own, others time.Duration
		idle        bool // after the first slow writes
	}{{slower, 0, false}, {slower, 0, true}, {2 * slower, slower, false}, {2 * time.Second, 0, false}} {
		withHosts(t, func(t *testing.T, slow, x, y *host) {
			slow.setDelay(c.own)
			x.setDelay(c.others)
			y.setDelay(c.others)
			<-time.After(3 * time.Second)
			slow.idle.Store(c.idle)
			<-time.After(27 * time.Second)
			for range 100 {
				if slow.handovers.Load() == 0 || !x.Slow("a") || x.Slow("b") || !strings.Contains(strings.Join(slow.Warnings("a"), ""), "disk of a is slow") {
					t.Fatalf("%+v: %d handovers, warnings %q", c, slow.handovers.Load(), slow.Warnings("a"))
				}
				<-time.After(time.Second)
			}
			slow.setDelay(c.others)
			<-time.After(30 * time.Second)
			if x.Slow("a") || slow.Slow("a") {
				t.Errorf("%+v: it still counts as slow", c)
			}
		})
	}
}

func TestEquallySlowDisksKeepTheirLeaders(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b, c *host) {
		hosts := []*host{a, b, c}
		c.idle.Store(true) // only probes show that it has slowed down too
		for _, delay := range []time.Duration{slower, 0, time.Second, slower} {
			for _, h := range hosts {
				h.setDelay(delay)
				<-time.After(time.Second)
			}
			<-time.After(time.Minute)
			if slices.ContainsFunc(hosts, func(h *host) bool { return h.handovers.Load() > 0 }) {
				t.Fatalf("a handover at %v", delay)
			}
		}
	})
}

func TestHiccupsCauseNoHandover(t *testing.T) {
	withHosts(t, func(t *testing.T, a, _, _ *host) {
		for _, delay := range []time.Duration{slower, 2 * time.Second} {
			a.setDelay(delay)
			<-time.After(4 * time.Second)
			a.setDelay(0)
			<-time.After(15 * time.Second)
		}
		a.idle.Store(true)
		for range 30 {
			a.Observe(time.Second, 16<<20)
			<-time.After(time.Second)
		}
		if n := a.handovers.Load(); n > 0 {
			t.Errorf("%d handovers", n)
		}
	})
}

func TestFastDiskCostsNothing(t *testing.T) {
	withHosts(t, func(t *testing.T, a, _, _ *host) {
		a.idle.Store(true)
		<-time.After(time.Minute)
		if a.probes.Load() > 0 || a.queries.Load() > 0 {
			t.Errorf("%d probes, %d rounds of calls", a.probes.Load(), a.queries.Load())
		}
	})
}
