package router

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/node/router/deadline"
)

// noQueries is the Querier of a router that may send Large commands, but runs no transaction.
type noQueries struct{ Querier }

// deferIncr gives a fake an entry budget that every INCR passes. It refuses the Large batches
// that busy names, as a leader does that has no turn for them.
func deferIncr(f *fake, busy func() bool) {
	f.fate = func(_ int, a attempt) (x fate) {
		for _, b := range a.batches {
			if b.Step == nil && b.Commands[0].Large && busy() { // The step that drops large replies has no command.
				x.reply = append(x.reply, machine.BatchReply{Code: machine.Locked})
				continue
			}
			rest := slices.Repeat([]kv.Reply{kv.SkippedReply}, len(b.Commands))
			if at := slices.IndexFunc(b.Commands, func(c kv.Command) bool { return c.Op == kv.OpIncr && !c.Large }); at >= 0 {
				b.Commands, rest[at] = b.Commands[:at], kv.DeferredReply
			}
			p := f.apply(attempt{gid: a.gid, batches: []machine.Batch{b}})[0]
			p.Replies = append(slices.Clip(p.Replies), rest[len(b.Commands):]...)
			x.reply = append(x.reply, p)
		}
		x.delay = time.Millisecond
		return x
	}
}

func openDeferring(t *testing.T, f *fake) *Router {
	return open(t, f, func(c *Config) { c.Querier = noQueries{} })
}

// Connections share a lane with deferred commands. Each command runs once, in its order.
func TestDeferredKeepOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		var turns atomic.Int64
		deferIncr(f, func() bool { return turns.Add(1)%3 == 0 })
		r := openDeferring(t, f)
		defer end(t, r)
		var wg sync.WaitGroup
		got, want := make([][]string, 8), make([][]string, 8)
		for n := range got {
			var lines []string
			log := key(1, fmt.Sprint("log", n))
			for i := 1; i <= 40; i++ {
				lines, want[n] = append(lines, "APPEND "+log+" a"), append(want[n], strconv.Itoa(i))
				if i%(n+2) == 0 {
					k := key(1, fmt.Sprint("k", n, "-", i))
					lines = append(lines, "SET "+k+" 5", "INCR "+k, "APPEND "+k+" 0", "GET "+k, "DEL "+k)
					want[n] = append(want[n], "OK", "6", "2", "60", "1")
				}
			}
			wg.Go(func() { got[n] = do(t, r.Conn(), lines...) })
		}
		wg.Wait()
		for n := range got {
			expect(t, got[n], want[n]...)
		}
		if turns.Load() < 3 {
			t.Errorf("%d Large batches", turns.Load())
		}
	})
}

// A command that never gets its turn is refused in the end, and none behind it has run.
func TestDeferredGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		deferIncr(f, func() bool { return true })
		r := openDeferring(t, f)
		defer end(t, r)
		k, begin := key(1, "k"), time.Now()
		expect(t, do(t, r.Conn(), "SET "+k+" 5", "INCR "+k, "APPEND "+k+" 0"), "OK", "-TRYAGAIN", "-TRYAGAIN")
		if d := time.Since(begin); f.value(k) != "5" || d > deadline.MaxTimeouts*r.cfg.Timeout {
			t.Errorf("value %q after %v", f.value(k), d)
		}
	})
}
