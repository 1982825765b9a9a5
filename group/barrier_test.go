package group

import (
	"errors"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/shard"
)

func TestAbandonedBarrierIsLifted(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	g := w.leader(1)
	w.do(1, 1, "SET", "k", "old")
	lifted := func() bool { return w.leader(1).published.Load().View.Barrier() == 0 }

	pinned, err := g.RaiseBarrier(t.Context(), 2)
	must(t, err)
	w.await("the end of the lease", lifted)
	w.do(1, 2, "SET", "k", "new")
	if _, err := g.LiftBarrier(t.Context(), 2); !errors.Is(err, errBarrier) {
		t.Fatalf("lifting an expired barrier: %v", err)
	}
	read := func(rows machine.Reader) {
		key := []byte("k")
		if v, _ := pinned.View.Keyspace(rows, shard.Of(key, pinned.View.Shards())).Get(0, key); string(v.Data) != "old" {
			t.Errorf("the pin shows %q", v.Data)
		}
	}
	must(t, pinned.Read(read))

	_, err = g.RaiseBarrier(t.Context(), 3)
	must(t, err)
	w.down(g)
	if err := pinned.Read(func(rows machine.Reader) { rows.Get([]byte("m")) }); !errors.Is(err, ErrClosed) {
		t.Fatalf("reading the pin of a closed replica: %v", err)
	}
	w.openAll(1)
	w.await("the next leader to lift the barrier", lifted)
}

// If this fails, the restore point after an election misses changes.
func TestReplicasPinTheSameRows(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a", "b", "c")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "old")
	pinned := make(chan *PinnedView, 3)
	for _, server := range w.servers() {
		w.group(1, server).PinAtBarrier(7, func(p *PinnedView) { pinned <- p })
	}
	w.await("the barrier", func() bool { return w.leader(1).changeBarrier(t.Context(), 7, true) == nil || len(pinned) > 0 })
	w.await("three pins", func() bool { return len(pinned) == 3 })
	w.await("the end of the lease", func() bool { return w.leader(1).published.Load().View.Barrier() == 0 })
	w.do(1, 2, "SET", "k", "new")
	indexes := map[uint64]bool{}
	for range 3 {
		p := <-pinned
		indexes[p.rows.Index()] = true
		_, err := p.g.store.Checkpoint()
		must(t, err)
		must(t, p.Read(func(rows machine.Reader) {
			key := []byte("k")
			if v, _ := p.View.Keyspace(rows, shard.Of(key, p.View.Shards())).Get(0, key); string(v.Data) != "old" {
				t.Errorf("the pin of %s shows %q", p.g.ServerID(), v.Data)
			}
		}))
	}
	if len(indexes) != 1 {
		t.Errorf("the pins are at the indexes %v", indexes)
	}
}
