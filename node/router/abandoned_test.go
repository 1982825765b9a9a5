package router

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/node/router/doubts"
)

// hangUpOn runs a request as the client port does for a client that hangs up after a second. It
// returns at the hang-up, when the request may still be under way.
func hangUpOn(t *testing.T, r *Router, k string, request func(context.Context, *Conn)) {
	ctx, hangUp := context.WithCancel(t.Context())
	c := r.Conn()
	abandoned := make(chan func(), 1)
	go func() {
		request(ctx, c)
		(<-abandoned)()
		c.Close()
	}()
	<-time.After(time.Second)
	abandoned <- c.Abandon(func() []kv.Key { return []kv.Key{{Name: k}} }, false)
	hangUp()
}

func holdsWrites(r *Router) bool {
	c := r.Conn()
	c.doubts.Arrive(context.Background())
	return c.doubts.BehindAbandoned()
}

// waits says whether a write of a key must wait for an abandoned one.
func waits(c *Conn, name string) bool {
	set := kv.Command{Op: kv.OpSet, Args: [][]byte{[]byte(name), []byte("v")}}
	return c.doubts.Check(c.r.keys().Of([]byte(name)), &set) != nil
}

// If this fails, a write whose client has hung up lands behind a later one of another connection.
func TestAbandonedWritesAreFenced(t *testing.T) {
	k := key(1, "k")
	ways := map[string]func(context.Context, *Conn){
		"batch": func(ctx context.Context, c *Conn) { c.Do(ctx, commands(t, "INCR "+k), Options{}) },
		"wide":  func(ctx context.Context, c *Conn) { _, _ = c.RunWide(ctx, increments(t, 1), false) },
	}
	for first, abandoned := range ways {
		for second, next := range ways {
			synctest.Test(t, func(t *testing.T) {
				f := newFake()
				f.fate = func(n int, _ attempt) fate {
					if n == 1 {
						return fate{err: errBroken, hang: true, late: lateCopy}
					}
					return fate{delay: 100 * time.Millisecond}
				}
				r := open(t, f, func(c *Config) {
					c.Lanes = 4
					c.Querier = noQueries{}
				})
				defer end(t, r)
				hangUpOn(t, r, k, abandoned)
				next(t.Context(), r.Conn())
				<-time.After(2 * lateCopy)
				if got := f.value(k); got != "1" || holdsWrites(r) {
					t.Errorf("%s, then %s: the counter is %q; writes are held: %v", first, second, got, holdsWrites(r))
				}
			})
		}
	}
}

// If this fails, an abandoned write in a group that is down stops more than the writes to its shard,
// or stops those for ever.
func TestAbandonedWriteInADeadGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		k := key(1, "k")
		r := open(t, f, nil)
		defer end(t, r)
		begin := time.Now()
		timedOut(t, f, r, k, func() fate {
			if time.Since(begin) < 3*DefaultTimeout { // Nothing is logged, but reads are answered.
				return fate{reply: []machine.BatchReply{{Replies: []kv.Reply{kv.ErrorReply("OOM full")}}}}
			}
			return fate{}
		}).Abandon(nil, false)()
		c := r.Conn()
		start := time.Now()
		expect(t, do(t, c, "SET "+key(2, "k")+" v", "GET "+k), "OK", "nil")
		if took := time.Since(start); took > 0 {
			t.Errorf("a read and another group's write took %v", took)
		}
		expect(t, do(t, c, "SET "+key(1, "other")+" v", "SET "+key(2, "k")+" v"), "-"+doubts.ErrBehindAbandoned.Error(), "OK")
		<-time.After(time.Until(begin.Add(3*DefaultTimeout + time.Second)))
		if holdsWrites(r) {
			t.Error("the write was not fenced when its group returned")
		}
		expect(t, do(t, r.Conn(), "SET "+k+" new"), "OK")
		<-time.After(2 * lateCopy)
		if got := f.value(k); got != "new" {
			t.Errorf("the value is %q", got)
		}
	})
}

// If this fails, a script in doubt, which may write anywhere, stops the writes to groups that are up.
func TestAbandonedScriptHoldsItsGroupAndKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, newFake(), nil)
		defer end(t, r)
		keys := []kv.Key{{Name: key(1, "k")}, {Name: key(2, "k")}}
		script := r.Conn()
		ended := script.Abandon(func() []kv.Key { return keys }, false)
		c := r.Conn()
		c.doubts.Arrive(t.Context())
		script.doubts.Add(r.writableShards(keys, false), func(context.Context) bool { return false })
		ended()
		for name, want := range map[string]bool{key(1, "k"): true, key(2, "k"): true, key(3, "other"): true, key(2, "other"): false} {
			if got := waits(c, name); got != want {
				t.Errorf("%s waits: %v", name, got)
			}
		}
	})
}

// If this fails, a batch that is repeated for one client carries the write of another that has hung up.
func TestAbandonedWritesLeaveABatchInDoubt(t *testing.T) {
	for _, executed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake()
			gone := key(1, "gone")
			stays := key(1, "stays")
			begin := time.Now()
			f.fate = func(int, attempt) fate {
				if time.Since(begin) < 2*time.Second {
					return fate{err: errBroken, lost: executed}
				}
				return fate{}
			}
			f.leaders[2] = "" // so that both commands wait for the same batch
			time.AfterFunc(500*time.Millisecond, func() { f.change(func() { f.leaders[2] = "n2" }) })
			r := open(t, f, nil)
			defer end(t, r)
			wait := later(time.Millisecond, func() { expect(t, do(t, r.Conn(), "INCRBY "+stays+" 7"), "7") })
			hangUpOn(t, r, gone, func(ctx context.Context, c *Conn) { c.Do(ctx, commands(t, "INCR "+gone), Options{}) })
			hungUp := time.Now()
			wait()
			for _, a := range f.calls() {
				if a.at.After(hungUp) && slices.ContainsFunc(a.batches[0].Commands, func(c kv.Command) bool { return string(c.Args[0]) == gone }) {
					t.Fatalf("the write was sent %v after the hang-up", a.at.Sub(hungUp))
				}
			}
			if len(f.calls()[0].batches[0].Commands) != 2 || (f.value(gone) != "") != executed {
				t.Errorf("the first batch was %v, and the value is %q", f.calls()[0].batches[0], f.value(gone))
			}
		})
	}
}

// If this fails, an abandoned flush that waits for another's pass and that pass wait for each other.
func TestFlushesDoNotWaitForAbandonedFlushes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, newFake(), func(*Config) {})
		defer end(t, r)
		defer r.Conn().Abandon(nil, true)()
		c := r.Conn()
		c.doubts.Arrive(t.Context())
		write := commands(t, "SET "+key(1, "k")+" v")[0]
		s, _ := write.Shard(r.keys())
		if c.doubts.Check(s, &write) == nil || c.doubts.Check(s, new(kv.FlushCommand(0, true))) != nil {
			t.Error("an abandoned flush must hold back writes, but no other flush")
		}
	})
}

// If this fails, a crowd that hangs up costs the node nearly as much as its writes would have, or its writes are overtaken.
func TestKeysOfACrowdAreListedLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, newFake(), nil)
		defer end(t, r)
		var listed atomic.Int64
		var ends []func()
		for i := range 1000 {
			ends = append(ends, r.Conn().Abandon(func() []kv.Key {
				listed.Add(1)
				return []kv.Key{{Name: fmt.Sprint(i)}}
			}, false))
		}
		c := r.Conn()
		c.doubts.Arrive(t.Context())
		if !waits(c, "999") {
			t.Error("a write passes one that is not listed yet")
		}
		for _, ended := range ends[:999] {
			ended()
		}
		<-time.After(time.Second)
		if !waits(c, "999") || waits(c, "998") || listed.Load() != 1 {
			t.Errorf("the last write holds back the wrong keys, or too many are listed: %d", listed.Load())
		}
		ends[999]()
		if waits(c, "999") {
			t.Error("a write that has ended holds back its key")
		}
	})
}

// If this fails, the pipelines of two clients that have closed their sending halves wait for each other until their time is up.
func TestAbandonedRequestsWaitOnlyForEarlierOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, newFake(), nil)
		defer end(t, r)
		first, second := r.Conn(), r.Conn()
		for _, c := range []*Conn{first, second} {
			defer c.Abandon(func() []kv.Key { return []kv.Key{{Name: "k"}} }, false)()
		}
		first.doubts.Arrive(t.Context())
		second.doubts.Arrive(t.Context())
		if waits(first, "k") || !waits(second, "k") {
			t.Errorf("the first waits: %v; the second: %v", waits(first, "k"), waits(second, "k"))
		}
	})
}

// If this fails, a crowd that hangs up at a gate holds back the writes that have passed it, or a half-close there holds back none.
func TestHangUpInTheQueueHoldsBackNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, newFake(), nil)
		defer end(t, r)
		for _, hangsUp := range []bool{true, false} {
			ctx, hangUp := context.WithCancel(t.Context())
			c := r.Conn()
			c.doubts.Queue(ctx)
			if hangsUp {
				hangUp()
			}
			ended := c.Abandon(func() []kv.Key { return []kv.Key{{Name: "k"}} }, false)
			if holdsWrites(r) == hangsUp {
				t.Errorf("hang-up: %v; writes are held: %v", hangsUp, holdsWrites(r))
			}
			ended()
			hangUp()
		}
	})
}
