package router

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/node/local/budget"
)

// What waits is bounded. Large writes beyond are refused with a clear reply, and small ones pass.
func TestPendingIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.moving[1] = true
		r := open(t, f, func(c *Config) { c.Pending = pendingOf(8_800_000) })
		defer end(t, r)
		line := "SET " + key(1, "k") + " " + strings.Repeat("x", 1_000_000)
		var waits []func()
		for i := range 12 {
			want := "-TRYAGAIN"
			if i > 5 { // five eighths of the limit, and one that overdraws
				want = "-OOM this node is overloaded"
			}
			waits = append(waits, later(0, func() { expect(t, do(t, r.Conn(), line), want) }))
			<-time.After(time.Millisecond)
		}
		start := time.Now()
		expect(t, do(t, r.Conn(), "SET "+key(0, "k")+" "+strings.Repeat("v", 50_000), "DEL "+key(0, "k")), "OK", "1")
		if took := time.Since(start); took > time.Second {
			t.Errorf("small writes took %v", took)
		}
		for _, wait := range waits {
			wait()
		}
		f.change(func() { f.moving[1] = false })
		expect(t, do(t, r.Conn(), line), "OK")
		if left := r.cfg.Pending.Stats().Used; left != 0 {
			t.Fatalf("%d bytes are counted as waiting", left)
		}
	})
}

// Replies draw from the connection's lease. Without memory a large one is refused, and a
// small one is not.
func TestRepliesWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, newFake(), func(*Config) {})
		defer end(t, r)
		c, large, small := r.Conn(), key(1, "k"), key(2, "k")
		expect(t, do(t, c, "SET "+large+" "+strings.Repeat("x", 1_000_000), "SET "+small+" v"), "OK", "OK")
		pool := budget.NewPool("work", 8<<20)
		mine, filler, overdrawn := pool.Lease(nil), pool.Lease(nil), pool.Lease(nil)
		if err := errors.Join(filler.Grow(t.Context(), 5<<20), overdrawn.Grow(t.Context(), 8<<20)); err != nil {
			t.Fatal(err)
		}
		ctx, gets := budget.With(t.Context(), mine), commands(t, "GET "+large, "GET "+small)
		if got := c.Do(ctx, gets, Options{}); !strings.HasPrefix(string(got[0].Data), "OOM") || string(got[1].Data) != "v" {
			t.Fatalf("got %.20q and %q", got[0].Data, got[1].Data)
		}
		mine.Release()
		defer later(time.Second, overdrawn.Release)()
		got := c.Do(ctx, gets, Options{})
		if held := mine.Held(); len(got[0].Data) != 1_000_000 || held != int64(got[0].Footprint()+got[1].Footprint()) {
			t.Fatalf("got %.20q, and %d bytes are held", got[0].Data, held)
		}
	})
}

// Large writes to one group take turns, and those to another group do not wait for them.
func TestLargeWritesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.moving[1] = true
		r := open(t, f, func(*Config) {})
		defer end(t, r)
		value := " " + strings.Repeat("x", 1_000_000)
		var waits []func()
		for i := range 20 {
			want := "-TRYAGAIN shard"
			if i >= 12 {
				want = "-TRYAGAIN group"
			}
			waits = append(waits, later(0, func() { expect(t, do(t, r.Conn(), "SET "+key(1, "k")+value), want) }))
			<-time.After(time.Millisecond)
		}
		start := time.Now()
		expect(t, do(t, r.Conn(), "SET "+key(0, "k")+value), "OK")
		if took := time.Since(start); took > time.Second {
			t.Errorf("writes to another group took %v", took)
		}
		for _, wait := range waits {
			wait()
		}
		f.change(func() { f.moving[1] = false })
		expect(t, do(t, r.Conn(), "SET "+key(1, "k")+value), "OK")
	})
}

// Writes wait for memory beyond their timeout while those ahead of them get done.
func TestWritesWaitWhileOthersAdvance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.fate = func(int, attempt) fate { return fate{delay: 200 * time.Millisecond} }
		r := open(t, f, func(c *Config) { c.Pending = pendingOf(1 << 20) })
		defer end(t, r)
		line, start := "SET "+key(1, "k")+" "+strings.Repeat("x", 500_000), time.Now()
		var waits []func()
		for range 200 {
			waits = append(waits, later(0, func() { expect(t, do(t, r.Conn(), line), "OK") }))
		}
		for _, wait := range waits {
			wait()
		}
		if took := time.Since(start); took < 2*DefaultTimeout {
			t.Errorf("all were done after %v: nothing is tested", took)
		}
	})
}

func pendingOf(bytes int64) *budget.Pool { return budget.New(budget.Limits{Commands: bytes}).Commands }
