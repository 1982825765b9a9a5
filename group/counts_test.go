package group

import (
	"context"
	"errors"
	"testing"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// If this fails, so does a write whose client gave up before it was executed.
func TestGivenUpWriteIsCounted(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "v")
	g, s := w.leader(1), shard.Of([]byte("k"), testShards)
	w.await("first count", func() bool { return g.Count(s).Keys == 1 })
	_, view, _ := g.Published()
	b := machine.Batch{Lane: shard.Lane{Origin: 3}, Shard: s, Stamp: view.Clock(), Commands: []kv.Command{command(t, "SET k w")}}
	for err := error(nil); !errors.Is(err, consensus.ErrInDoubt); b.Seq++ {
		w.await("a current count", func() bool { g.counts.Sample(t.Context(), s); return g.Count(s).Covers(time.Now()) })
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Microsecond)
		_, err = g.Execute(ctx, []machine.Batch{b})
		cancel()
	}
	w.await("mark", func() bool { return !g.Count(s).Covers(time.Now()) })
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
		moved := g.published.Moved.Next()
		_, err := g.expire(t.Context())
		select {
		case <-moved:
			return false
		default:
			return err == nil
		}
	})
}
