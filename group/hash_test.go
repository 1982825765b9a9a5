package group

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/group/consistency"
	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
)

// If this fails, the disk space of shards that left comes back only when a comparison that
// began before, on a busy machine, has had its rests.
func TestSweepHurriesComparison(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	var read atomic.Bool
	w.compare = Compare{Throttle: &Throttle{}, Read: func(int) { read.Store(true) }}
	go w.compare.Throttle.shared.Wait(t.Context(), 0, time.Minute, nil) // books hours
	w.await("booking", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		w.compare.Throttle.shared.Wait(ctx, 0, 0, nil)
		return ctx.Err() != nil
	})
	w.openAll(1)
	w.openAll(2)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "v")
	g := w.leader(1)
	pin, index, err := g.Pin()
	must(t, err)
	done := make(chan []ShardHash, 1)
	go func() {
		list, err := g.HashSpan(t.Context(), pin, index, Span{Last: testShards - 1})
		if err != nil && !t.Failed() {
			t.Error(err)
		}
		done <- list
	}()
	w.await("its first step", read.Load)
	if len(done) > 0 {
		t.Fatal("it has not rested")
	}
	w.config(all(2)...)
	w.await("its end", func() bool { return len(done) > 0 })
	if list := <-done; len(list) != testShards {
		t.Errorf("hashes %v, want those of the %d shards that were there", list, testShards)
	}
}

// If this fails, shards that have grown since a pass began, or that a new leader has yet to
// count, share a piece, which takes too long ever to end.
func TestSpansFollowTheCounts(t *testing.T) {
	g := newGroup(Config{})
	checker := consistency.Checker{Group: checked{g}}
	m := machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(testShards)})
	m.Step(&sim.Rows{}, machine.EncodeConfigs(1, shard.Config{Num: 1, Owners: all(1), Groups: map[shard.GID]shard.Group{1: {Epoch: 1}}}))
	g.published.Publish(m, 0, true)
	if spans := slices.Collect(checker.Spans); len(spans) != testShards {
		t.Errorf("shards that were not counted: %v", spans)
	}
	size := int64(consistency.SpanBytes / 2)
	checker.Group = sized{checked{g}, func(shard.ID) int64 { return size }}
	first := true
	for s := range checker.Spans {
		if first && s.Last-s.First > 1 || !first && Span(s) != (Span{s.First, s.First, machine.Part{Num: s.Part.Num, Of: 2}}) {
			t.Errorf("span %v", s)
		}
		first, size = false, 2*consistency.SpanBytes
	}
}
