package router

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/txn"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/doubts"
	"shardkv/node/router/segment"
)

func openWide(t *testing.T, f *fake) *Router {
	return open(t, f, func(c *Config) {
		c.Lanes, c.Querier = 1, noQueries{}
	})
}

// increments returns a batch with one command for each shard that is named.
func increments(t *testing.T, shards ...int) (b coordinator.WideBatch) {
	for _, s := range shards {
		b.Commands = append(b.Commands, commands(t, "INCR "+key(s, "k"))...)
	}
	return b
}

func TestWaysOfWideBatches(t *testing.T) {
	for name, tc := range map[string]struct {
		second           int // a shard beside 1
		redirect, locked bool
		sent             int
		err              error
	}{
		"one group":  {second: 3, sent: 1},
		"refused":    {second: 3, locked: true, sent: 1, err: coordinator.ErrNotWide},
		"two groups": {second: 2, err: coordinator.ErrNotWide},
		"redirected": {second: 3, redirect: true, err: coordinator.ErrNotWide},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake()
			if tc.locked {
				f.fate = func(int, attempt) fate { return fate{reply: []machine.BatchReply{{Code: machine.Locked}}} }
			}
			r := openWide(t, f)
			defer end(t, r)
			c := r.Conn()
			_, err := c.RunWide(t.Context(), increments(t, 1, tc.second), tc.redirect)
			if err != tc.err || len(f.calls()) != tc.sent || c.PipelineErr() != nil {
				t.Errorf("%s: %v after %d messages, then %v", name, err, len(f.calls()), c.PipelineErr())
			}
		})
	}
}

// If this fails, the limit of a message cuts an EXEC, or those on one key take a round trip each.
func TestWideBatchesShareALaneUncut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients, size = 20, 60
		f := newFake()
		f.fate = func(int, attempt) fate { return fate{delay: time.Millisecond} }
		r := openWide(t, f)
		defer end(t, r)
		var wg sync.WaitGroup
		for range clients {
			wg.Go(func() {
				if _, err := r.Conn().RunWide(t.Context(), increments(t, slices.Repeat([]int{1}, size)...), false); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		for _, a := range f.calls() {
			if b := a.batches[0]; !b.Wide || len(b.Commands)%size != 0 || len(b.Commands) > segment.MaxBatchCommands {
				t.Errorf("a batch has %d commands; wide: %v", len(b.Commands), b.Wide)
			}
		}
		if sum := f.value(key(1, "k")); sum != "1200" || len(f.calls()) > 1+clients/4 {
			t.Errorf("%s increments in %d messages", sum, len(f.calls()))
		}
	})
}

// If this fails, a wide batch that timed out lands after a later command on one of its other shards.
func TestFenceCoversEveryShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.fate = func(int, attempt) fate { return fate{err: errBroken, hang: true} }
		r := openWide(t, f)
		defer end(t, r)
		c := r.Conn()
		if _, err := c.RunWide(t.Context(), increments(t, 1, 3), false); !errors.Is(err, txn.ErrInDoubt) {
			t.Fatal(err)
		}
		c.EndPipeline()
		if _, err := c.RunWide(t.Context(), increments(t, 3), false); err != coordinator.ErrNotWide {
			t.Errorf("a wide batch passed the fence: %v", err)
		}
		expect(t, do(t, c, "GET "+key(3, "k")), "-"+doubts.ErrUnfenced.Error())
	})
}
