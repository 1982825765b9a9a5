package group

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// If this fails, keys that expire while their shard is being counted stay in status for
// good if nobody writes to it.
func TestCountThatIsOvertaken(t *testing.T) {
	var c counts
	for _, overtaken := range []bool{true, false} {
		if !c.begin(1, 7) {
			t.Fatal("a shard is not counted that was not, or in vain")
		}
		if overtaken {
			c.stale()
		}
		c.set(1, Count{Keys: 3, birth: 7})
	}
	if c.begin(1, 7) {
		t.Error("a quiet shard is counted again")
	}
}

// If this fails, so does a write whose client gave up before it was executed.
func TestGivenUpWriteIsCounted(t *testing.T) {
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "v")
	g, s := w.leader(1), shard.Of([]byte("k"), testShards)
	w.await("first count", func() bool { return g.Count(s).Keys == 1 })
	_, view, _ := g.Published()
	b := machine.Batch{Lane: shard.Lane{Origin: 3}, Shard: s, Stamp: view.Clock(), Commands: []kv.Command{command(t, "SET k w")}}
	for err := error(nil); !errors.Is(err, consensus.ErrInDoubt); b.Seq++ {
		g.counts.mu.Lock()
		delete(g.counts.dirty, s)
		g.counts.mu.Unlock()
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Microsecond)
		_, err = g.Execute(ctx, []machine.Batch{b})
		cancel()
	}
	w.await("mark", func() bool {
		g.counts.mu.Lock()
		defer g.counts.mu.Unlock()
		return !g.counts.dirty[s].IsZero()
	})
}

// If this fails, counting large shards takes its share of a core for as long as clients
// write, or their figures stay wrong afterwards.
func TestLargeShardIsCountedOnceQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const small, large = 1, 2
		var c counts
		for s, keys := range map[shard.ID]int64{small: 100, large: 1_000_000} {
			c.begin(s, 7)
			c.set(s, Count{Keys: keys, birth: 7})
		}
		<-time.After(countAgain)
		c.mark([]shard.ID{small, large})
		if !c.begin(small, 7) || c.begin(large, 7) {
			t.Error("while both are written to, the small one alone should be counted")
		}
		<-time.After(countAgain)
		if !c.begin(large, 7) {
			t.Error("the large one is not counted though it is quiet")
		}
	})
}

// If this fails, every replica looks through all its shards for rows that left, once a second
// for as long as keys expire.
func TestTickIsNoMove(t *testing.T) {
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "v")
	g := w.leader(1)
	w.await("a tick that wakes nobody", func() bool { // the driver may still be at work
		moved := g.moved.Next()
		_, err := g.expire(t.Context())
		select {
		case <-moved:
			return false
		default:
			return err == nil
		}
	})
}
