package group

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/store"
)

// If this fails, the disk space of shards that left comes back only when a comparison that
// began before, on a busy machine, has had its rests.
func TestSweepHurriesComparison(t *testing.T) {
	w := newWorld(t, "a")
	var read atomic.Bool
	w.compare = Compare{Throttle: &Throttle{free: time.Now().Add(time.Hour)}, Read: func(int) { read.Store(true) }}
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

// If this fails, a pin that nobody comes for keeps disk space for long, or verify loses those
// of all replicas by waiting for one that is silent.
func TestPinWaitsForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := store.Open(store.Config{Dir: t.TempDir()})
		must(t, err)
		defer func() { must(t, s.Close()) }()
		var p pins
		defer p.close()
		for wait, want := range map[time.Duration]bool{PinWait + time.Second: true, 30 * time.Second: false} {
			p.add("pin", &pin{view: s.Hold()})
			<-time.After(wait)
			pinned := p.take("pin")
			if pinned != nil {
				pinned.view.Close()
			}
			if there := pinned != nil; there != want {
				t.Errorf("there after %v: %v", wait, there)
			}
		}
	})
}

// If this fails, shards that have grown since a pass began, or that a new leader has yet to
// count, share a piece, which takes too long ever to end.
func TestSpansFollowTheCounts(t *testing.T) {
	g := &Group{}
	m := machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(testShards)})
	m.Step(&sim.Rows{}, machine.EncodeConfigs(1, shard.Config{Num: 1, Owners: all(1), Groups: map[shard.GID]shard.Group{1: {Epoch: 1}}}))
	g.published.Store(&published{view: m.Publish()})
	if spans := slices.Collect(g.spans); len(spans) != testShards {
		t.Errorf("shards that were not counted: %v", spans)
	}
	for s := range shard.ID(testShards) {
		g.counts.begin(s, 1)
		g.counts.set(s, Count{Bytes: spanBytes / 2, birth: 1})
	}
	first := true
	for s := range g.spans {
		if first && s.Last-s.First > 1 || !first && s != (Span{s.First, s.First, machine.Part{Num: s.Part.Num, Of: 2}}) {
			t.Errorf("span %v", s)
		}
		first = false
		for s := range shard.ID(testShards) {
			g.counts.set(s, Count{Bytes: 2 * spanBytes, birth: 1})
		}
	}
}
