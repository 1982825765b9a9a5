package router

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/version"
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
			c.Querier, c.ClusterVersion = noQueries{}, func() version.Cluster { return version.V3 }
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
