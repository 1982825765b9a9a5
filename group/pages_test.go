package group

import (
	"context"
	"sync"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// If this fails, a paged read never begins during a series of transactions on its key, in which
// each entry has the Apply of one and the Prepare of the next.
func TestPagedReadOfBusyKey(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	g, key := w.leader(1), kv.Key{Name: "k"}
	s := shard.Of([]byte(key.Name), testShards)
	w.do(1, 1, "SET", key.Name, "v") // the shard is served
	step := func(kind txn.StepKind, seq uint64) machine.Batch {
		st := txn.Step{Kind: kind, ID: txn.ID{Seq: seq}, Shard: s, Home: s, Stamp: g.published.Load().View.Clock()}
		if kind == txn.Prepare {
			st.Ops = []txn.Op{{Key: key, Write: &kv.Write{Key: []byte(key.Name), Value: kv.Value{Data: []byte("v")}}}}
		}
		return machine.StepBatch(&st, false)
	}
	w.await("a lock", func() bool {
		_, err := g.Execute(t.Context(), []machine.Batch{step(txn.Prepare, 1)})
		return err == nil && g.published.Load().View.Transactions().Blocks(key, false)
	})
	ctx, stop := context.WithCancel(t.Context())
	var series sync.WaitGroup
	defer series.Wait()
	defer stop()
	series.Go(func() {
		for seq := uint64(1); ctx.Err() == nil; seq++ {
			_, _ = g.Execute(ctx, []machine.Batch{step(txn.Apply, seq), step(txn.Prepare, seq+1)}) // only a queue for the key refuses it
		}
	})
	w.await("a paged read", func() bool {
		pages, _, err := g.ReadPaged(ctx, Read{s, command(t, "GET k")})
		if must(t, err); pages == nil {
			return false
		}
		pages.Close()
		return true
	})
}
