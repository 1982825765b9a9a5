package router

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// If this fails, each shard has a row of the dedup table for every lane of every node, or a
// write waits for another client's although a lane is idle.
func TestFirstIdleLane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 10 * time.Millisecond
		f := newFake()
		f.fate = func(int, attempt) fate { return fate{delay: delay} }
		r := open(t, f, func(c *Config) { c.Lanes = DefaultLanes })
		defer end(t, r)
		set := func() { expect(t, do(t, r.Conn(), "SET "+key(0, "k")+" v"), "OK") }
		for range DefaultLanes {
			set()
		}
		begin := time.Now()
		var clients sync.WaitGroup
		for range 3 {
			clients.Go(set)
			synctest.Wait()
		}
		clients.Wait()
		if took := time.Since(begin); took != delay {
			t.Errorf("three writes at once took %v", took)
		}
		for i, a := range f.calls() {
			if got, want := a.batches[0].Lane.Num, uint32(max(0, i-DefaultLanes)); got != want {
				t.Errorf("write %d took lane %d, want %d", i, got, want)
			}
		}
	})
}

// If this fails, a write that timed out overtakes a later one of its connection, which has
// found another lane idle.
func TestConnKeepsToTheLaneThatFences(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const late = 4 * DefaultTimeout
		f := newFake()
		f.fate = func(_ int, a attempt) fate {
			switch b := a.batches[0]; {
			case b.Seq > 1:
				return fate{}
			case b.Lane.Num == 0:
				return fate{delay: time.Second}
			}
			return fate{err: errBroken, hang: true, late: late}
		}
		r := open(t, f, func(c *Config) { c.Lanes = 2 })
		defer end(t, r)
		wait := later(0, func() { expect(t, do(t, r.Conn(), "SET "+key(1, "other")+" v"), "OK") })
		synctest.Wait() // it has the first lane
		c, k := r.Conn(), key(1, "k")
		expect(t, do(t, c, "SET "+k+" old"), "-TIMEOUT")
		expect(t, do(t, c, "SET "+k+" new"), "OK")
		wait()
		<-time.After(2 * late)
		if got := f.value(k); got != "new" {
			t.Errorf("value %q", got)
		}
	})
}
