package router

import (
	"errors"
	"strings"
	"sync/atomic"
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
		var outOfMemory atomic.Int64
		for range 12 {
			waits = append(waits, later(0, func() {
				if got := do(t, r.Conn(), line); strings.HasPrefix(got[0], "-OOM this node is overloaded") {
					outOfMemory.Add(1)
				} else {
					expect(t, got, "-TRYAGAIN")
				}
			}))
		}
		<-time.After(time.Second)
		if used := r.cfg.Pending.Stats().Used; used/1_000_000 > 6 || used == 0 { // five eighths of the limit, and one that overdraws
			t.Errorf("%d bytes wait", used)
		}
		start := time.Now()
		expect(t, do(t, r.Conn(), "SET "+key(0, "k")+" "+strings.Repeat("v", 50_000), "DEL "+key(0, "k")), "OK", "1")
		if took := time.Since(start); took > time.Second {
			t.Errorf("small writes took %v", took)
		}
		for _, wait := range waits {
			wait()
		}
		if outOfMemory.Load() == 0 {
			t.Error("no write was refused for lack of memory")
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

// If this fails, a small write waits behind seconds of large ones, or those are refused and must be sent again.
func TestSmallWritesPassLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		r := open(t, f, func(c *Config) {
			c.Sender = busyLeader{f, make(chan struct{}, 1)}
			c.Pending = pendingOf(1 << 30)
		})
		defer r.Close()
		large, start := commands(t, "SET "+key(1, "k")+" "+strings.Repeat("x", 1_000_000)), time.Now()
		var waits []func()
		for range 150 {
			waits = append(waits, later(0, func() { expect(t, []string{text(r.Conn().Do(t.Context(), large, Options{})[0])}, "OK") }))
		}
		for _, size := range []int{1, 100_000, 1, 100_000} {
			<-time.After(2 * time.Second)
			sent := time.Now()
			expect(t, do(t, r.Conn(), "SET "+key(1, "small")+" "+strings.Repeat("x", size)), "OK")
			if took := time.Since(sent); took > time.Second {
				t.Errorf("a write of %d bytes took %v", size, took)
			}
		}
		for _, wait := range waits {
			wait()
		}
		if took := time.Since(start); took < 2*DefaultTimeout {
			t.Errorf("all were done after %v: nothing is tested", took)
		}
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

// If this fails, a GET gets -OOM because a write of its pipeline has found no memory.
func TestReadsGoOnWithoutMemoryForWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, newFake(), func(c *Config) { c.Pending = pendingOf(1 << 20) })
		defer end(t, r)
		if err := r.cfg.Pending.Lease(nil).Grow(t.Context(), 8<<20); err != nil {
			t.Fatal(err)
		}
		c, k := r.Conn(), key(1, "k")
		expect(t, do(t, c, "GET "+k, "SET "+k+" "+strings.Repeat("x", 900_000)), "nil", "-OOM")
		c.EndPipeline()
		expect(t, do(t, c, "SET "+k+" v"), "OK")
	})
}
