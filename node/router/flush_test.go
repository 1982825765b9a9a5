package router

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
)

func TestFailedFlushStopsThePipeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, newFake(), allowStale)
		defer end(t, r)
		c := r.Conn()
		do(t, c, "SET k v")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := c.Flush(ctx, 0, false); err == nil || c.PipelineErr() == nil {
			t.Errorf("flush: %v; pipeline: %v", err, c.PipelineErr())
		}
	})
}

// If this fails, a flush keeps what was written before it, or many at once overload the cluster.
func TestFlushesAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		var flushes [2]atomic.Int64 // of the first shard, by database
		f.fate = func(_ int, a attempt) (x fate) {
			for _, b := range a.batches {
				if b.Shard == 0 {
					flushes[b.Commands[0].DB].Add(1)
				}
				x.reply = append(x.reply, machine.BatchReply{Code: machine.OK, Replies: []kv.Reply{{Kind: kv.Int, Int: kv.FlushDone}}})
			}
			x.delay = 100 * time.Millisecond
			return x
		}
		r := open(t, f, func(c *Config) {
			c.Querier = noQueries{}
		})
		defer end(t, r)
		var clients sync.WaitGroup
		for i := range 200 {
			clients.Go(func() {
				db := uint8(i % 2)
				before := flushes[db].Load()
				if err := r.Conn().Flush(t.Context(), db, false); err != nil || flushes[db].Load() == before {
					t.Errorf("client %d: %v; %d flushes began before it and none after", i, err, before)
				}
			})
			synctest.Wait()
		}
		clients.Wait()
		if a, b := flushes[0].Load(), flushes[1].Load(); a != 2 || b != 2 {
			t.Errorf("%d and %d flushes, want two in each database", a, b)
		}
	})
}

// openFlushing returns a router whose shard 0 answers flushes with answer. The others are done at once.
func openFlushing(t *testing.T, f *fake, answer func() int64) *Router {
	f.fate = func(_ int, a attempt) fate {
		x := fate{delay: time.Millisecond}
		for _, b := range a.batches {
			reply := kv.IntReply(kv.FlushDone)
			if b.Shard == 0 {
				reply.Int = answer()
			}
			x.reply = append(x.reply, machine.BatchReply{Replies: []kv.Reply{reply}})
		}
		return x
	}
	return open(t, f, func(c *Config) { c.Querier = noQueries{} })
}

// If this fails, a flush deletes what was written after its client had given up, or it cannot
// outwait a large copy.
func TestFlushDeadline(t *testing.T) {
	copying := func(seconds int64) func(int64) int64 {
		return func(second int64) int64 {
			if second < seconds {
				return kv.FlushParts + second
			}
			return kv.FlushDone
		}
	}
	always := func(answer int64) func(int64) int64 { return func(int64) int64 { return answer } }
	for _, tc := range []struct {
		name   string
		down   bool
		answer func(second int64) int64
		hangUp time.Duration
		within time.Duration
		done   bool
	}{
		{name: "a group is down", down: true, answer: always(kv.FlushDone), within: DefaultTimeout},
		{name: "a group is down beside a copy", down: true, answer: copying(20), within: DefaultTimeout},
		{name: "the clients leave", answer: copying(20), hangUp: 3 * time.Second, within: 3*time.Second + longestRetryPause},
		{name: "a lock stays", answer: always(kv.FlushLocked), within: DefaultTimeout},
		{name: "a copy is stuck", answer: always(kv.FlushParts + 7), within: DefaultTimeout},
		{name: "a long copy", answer: copying(20), within: 21 * time.Second, done: true},
		{name: "an endless copy", answer: copying(1000), within: time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, start := newFake(), time.Now()
			if tc.down {
				delete(f.leaders, 2)
			}
			r := openFlushing(t, f, func() int64 { return tc.answer(int64(time.Since(start).Seconds())) })
			defer end(t, r)
			var clients sync.WaitGroup
			for _, gap := range []time.Duration{0, 0, 0, time.Second, time.Second} {
				<-time.After(gap)
				clients.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(tc.hangUp, time.Hour))
					defer cancel()
					arrived := time.Now()
					err := r.Conn().Flush(ctx, 0, false)
					if took := time.Since(arrived); took > tc.within || (err == nil) != tc.done {
						t.Errorf("%s: %v after %v", tc.name, err, took)
					}
				})
			}
			clients.Wait()
			synctest.Wait()
			sent := len(f.calls())
			f.change(func() { f.leaders[2] = "n2" })
			<-time.After(time.Minute)
			if late := len(f.calls()) - sent; late > 0 {
				t.Errorf("%s: %d messages after the last answer", tc.name, late)
			}
		})
	}
}
