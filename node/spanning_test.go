package node

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/router/coordinator"
)

func spanningBatch(lines ...string) coordinator.WideBatch {
	b := coordinator.WideBatch{MaySpan: true}
	for _, line := range lines {
		b.Commands = append(b.Commands, parseLine(line))
	}
	return b
}

func TestSpanningBatches(t *testing.T) {
	t.Parallel()
	n := twoGroups(t)
	// In keys, "<" and ">" stand for the tags of the two groups.
	tagged := strings.NewReplacer("<", "{"+keyOfGroup(n, 1, "t")+"}", ">", "{"+keyOfGroup(n, 2, "t")+"}").Replace
	run := func(c *txnClient, watches []txn.Watch, lines string) (string, error) {
		b := spanningBatch(strings.Split(tagged(lines), ";")...)
		b.Watches = watches
		replies, err := c.RunWide(t.Context(), b, false)
		return showReplies(replies...), err
	}
	t.Run("replies", func(t *testing.T) {
		for _, row := range [][2]string{
			{"MSET <a# 1 >b# 2 <a# 3;MULTI;INCR >b#;MGET >b# <none <a# >b#;EXEC", "OK;OK;QUEUED;QUEUED;[3 [3 <nil> 3 3]]"},
			{"MULTI;LPUSH >b# x;EXISTS <a# >b# <a#;DEL <a# >b# <a#;EXEC", "OK;QUEUED;QUEUED;QUEUED;[" + kv.TextWrongType + " 3 2]"},
			{"MULTI;RPUSH <l# 1 2;LMOVE <l# >l# LEFT LEFT;EXEC", "OK;QUEUED;QUEUED;[2 1]"},
		} {
			wantPipeline(t, n, 200, tagged(row[0]), row[1])
		}
	})
	t.Run("watches", func(t *testing.T) {
		c := newTxnClient(t, n)
		watches, err := c.Watch(t.Context(), []kv.Key{{Name: tagged("<watched")}}, false)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := run(c, watches, "INCR >guarded"); got != "1" || err != nil {
			t.Fatalf("with the watch intact: %s, %v", got, err)
		}
		c.want("OK", "%s", tagged("SET <watched 1"))
		if got, err := run(c, watches, "INCR >guarded"); err != coordinator.ErrNotWide {
			t.Fatalf("with the watch broken: %s, %v", got, err)
		}
		c.want("1", "%s", tagged("GET >guarded"))
	})
	t.Run("pushes pass each other's shared locks", func(t *testing.T) {
		newTxnClient(t, n).want("1", "%s", tagged("SADD <queues default"))
		var wg sync.WaitGroup
		for range 50 {
			wg.Go(func() {
				c := newTxnClient(t, n)
				for range 10 {
					if _, err := run(c, nil, "SADD <queues default;LPUSH >queue job"); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		newTxnClient(t, n).want("500", "%s", tagged("LLEN >queue"))
	})
	t.Run("large replies and intents double nothing", func(t *testing.T) {
		large := strings.Repeat("x", 600_000)
		wantPipeline(t, n, 8, tagged("SET <large# "+large+";HSET <heavy # "+large), "OK;1")
		wantPipeline(t, n, 1, tagged("MULTI;LPUSH >once x;GETDEL <large0;GETDEL <large1;EXEC"), "OK;QUEUED;QUEUED;QUEUED;[1 "+large+" "+large+"]")
		wantPipeline(t, n, 1, tagged("MULTI;LPUSH >once x;COPY <heavy <copy;EXEC"), "OK;QUEUED;QUEUED;[2 1]")
	})
	t.Run("a pipeline does not wait for a throttled shard", func(t *testing.T) {
		c, p := tap(t, n, time.Minute)
		b := spanningBatch(tagged("INCR <throttled"), tagged("INCR >throttled"))
		b.NoRetry = true
		p.throttle.Store(true)
		if _, err := c.RunWide(t.Context(), b, false); err != coordinator.ErrNotWide || p.throttled.Load() != 1 {
			t.Errorf("%v after %d Commits", err, p.throttled.Load())
		}
		p.throttle.Store(false)
		c.want("0", "%s", tagged("EXISTS <throttled >throttled"))
	})
	t.Run("a timeout is fenced", func(t *testing.T) {
		c, p := tap(t, n, time.Minute)
		b := spanningBatch(tagged("SET <fenced late"))
		b.Watches, _ = c.Watch(t.Context(), []kv.Key{{Name: tagged("<other")}}, false)
		p.hold.Store(true)
		ctx, cancel := context.WithCancel(t.Context())
		got := make(chan error)
		go func() {
			_, err := c.RunWide(ctx, b, false)
			got <- err
		}()
		await(t, "a retry", func() bool { p.mu.Lock(); defer p.mu.Unlock(); return len(p.held) > 2 })
		cancel()
		if err := <-got; !errors.Is(err, txn.ErrInDoubt) {
			t.Fatal(err)
		}
		c.EndPipeline()
		p.hold.Store(false)
		c.want("OK", "%s", tagged("SET <fenced new"))
		p.release()
		c.want("new", "%s", tagged("GET <fenced"))
	})
}
