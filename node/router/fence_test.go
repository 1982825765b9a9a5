package router

import (
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/node/router/doubts"
)

const lateCopy = 20 * time.Second

// timedOut returns a connection whose SET of k, at group 2, arrives long after its -TIMEOUT.
// Later messages to that group meet the fate that after gives them.
func timedOut(t *testing.T, f *fake, r *Router, k string, after func() fate) *Conn {
	t.Helper()
	f.fate = func(_ int, a attempt) fate {
		switch {
		case a.gid != 2:
			return fate{}
		case a.batches[0].Seq == 1:
			return fate{err: errBroken, hang: true, late: lateCopy}
		}
		return after()
	}
	c := r.Conn()
	expect(t, do(t, c, "SET "+k+" late"), "-TIMEOUT")
	return c
}

// If this fails, a write that timed out lands after a later command of its connection.
func TestLaterCommandsFence(t *testing.T) {
	k := key(1, "k")
	for line, want := range map[string]string{"GET " + k: "nil", "SET " + key(2, "k") + " v": "OK", "GET " + key(3, "k"): "nil", "flush": ""} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake()
			r := open(t, f, nil)
			defer end(t, r)
			c := timedOut(t, f, r, k, func() fate { return fate{delay: 100 * time.Millisecond} })
			begin := time.Now()
			if line != "flush" {
				expect(t, do(t, c, line), want)
			} else if err := c.Flush(t.Context(), 0, false); err != nil {
				t.Fatal(err)
			}
			took := time.Since(begin)
			<-time.After(2 * lateCopy)
			if took < 100*time.Millisecond || f.value(k) != "" || len(f.rows[1]) > 0 || c.doubts.Any() {
				t.Errorf("%s took %v; the shard has %v", line, took, f.rows[1])
			}
		})
	}
}

// If this fails, one dead group stops a program that has all its commands on one connection.
func TestFenceOfADeadGroup(t *testing.T) {
	for leader, grace := range map[string]time.Duration{"": 0, "n2": doubts.Grace} {
		synctest.Test(t, func(t *testing.T) {
			f, k, other := newFake(), key(1, "k"), key(2, "k")
			r := open(t, f, nil)
			defer end(t, r)
			begin := time.Now()
			c := timedOut(t, f, r, k, func() fate {
				if time.Since(begin) < 5*DefaultTimeout/2 { // nothing is logged, but reads would be answered
					return fate{reply: []machine.BatchReply{{Replies: []kv.Reply{kv.ErrorReply("OOM full")}}}}
				}
				return fate{}
			})
			f.change(func() { f.leaders[2] = leader })
			start := time.Now()
			for range 10 {
				expect(t, do(t, c, "SET "+other+" v"), "OK")
			}
			if took := time.Since(start); took != grace {
				t.Errorf("another group's commands took %v", took)
			}
			expect(t, do(t, c, "GET "+k, "GET "+other), "-"+doubts.ErrUnfenced.Error(), "v")
			f.change(func() { f.leaders[2] = "n2" })
			expect(t, do(t, c, "GET "+k), "nil") // the group is back within its time
			<-time.After(2 * lateCopy)
			if f.value(k) != "" {
				t.Error("the write has landed")
			}
		})
	}
}

// If this fails, a write that times out at a standby is fenced again and again, since its closed shard answers with an error.
func TestFenceSucceedsOnceItIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		r := open(t, f, nil)
		defer end(t, r)
		c := timedOut(t, f, r, key(1, "k"), func() fate {
			return fate{reply: []machine.BatchReply{{Replies: []kv.Reply{kv.ErrorReply("READONLY closed")}}}}
		})
		<-time.After(time.Second)
		calls := len(f.calls())
		<-time.After(2 * lateCopy)
		if c.doubts.Any() || len(f.calls()) > calls {
			t.Errorf("in doubt: %v; %d further messages", c.doubts.Any(), len(f.calls())-calls)
		}
	})
}
