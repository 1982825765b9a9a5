package group

import (
	"context"
	"errors"
	"strings"
	"testing"

	"shardkv/group/consistency"
	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/store"
)

// storeOnly returns a replica of a group that has a store and no consensus.
func storeOnly(t *testing.T, gid shard.GID) *Group {
	t.Helper()
	s, err := store.Open(store.Config{Dir: t.TempDir(), ReserveBytes: 1 << 20})
	must(t, err)
	t.Cleanup(func() { s.Close() })
	g := newGroup(Config{Machine: machine.Config{GID: gid, Epoch: 1, Base: shard.Empty(testShards)}, Disk: func() Disk { return Disk{} }})
	g.use(s)
	g.ctx, g.cancel = context.WithCancel(t.Context())
	must(t, g.load())
	return g
}

// If this fails, a replica that closes just as a full disk gets room lacks some
// entries for ever, and may lead with that.
func TestNothingIsAppliedBehindAGap(t *testing.T) {
	t.Parallel()
	g := storeOnly(t, 1)
	entry := func(index uint64) consensus.Entry {
		return consensus.Entry{Index: index, Term: 1, Kind: consensus.Command, Data: machine.EncodeTick(int64(index))}
	}
	applier{g}.Apply([]consensus.Entry{entry(consistency.Stride)})
	// The store refuses an index that it has, as it may refuse any transaction.
	results := applier{g}.Apply([]consensus.Entry{entry(consistency.Stride), entry(consistency.Stride + 1), entry(2*consistency.Stride + 1)})
	for i, res := range results {
		if res != errNotApplied {
			t.Errorf("entry %d of the call: %v", i, res)
		}
	}
	if index := g.store.Meta().Index; index != consistency.Stride {
		t.Errorf("the store stands for %d entries, the last one before the fault was %d", index, consistency.Stride)
	}
}

// If this fails, one client ends a group for good: the replies to one batch do not
// fit the row that remembers them, on any replica and after any restart.
func TestLongReplies(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "1e4930")
	g := w.leader(1)
	_, view, _ := g.Published()
	b := machine.Batch{Lane: shard.Lane{Origin: 3}, Seq: 1, Shard: shard.Of([]byte("k"), testShards), Stamp: view.Clock()}
	for range 256 {
		b.Commands = append(b.Commands, command(t, "INCRBYFLOAT k 1"))
	}
	for _, want := range []int{len(b.Commands), 0} { // the second time nobody knows them any more
		replies, err := g.Execute(t.Context(), []machine.Batch{b})
		if err != nil || replies[0].Code != machine.OK || len(replies[0].Replies) != want {
			t.Fatalf("want %d replies: %v", want, errors.Join(err, failedOf(g)))
		}
		b.InDoubt = true
	}
	if r := w.do(1, 1, "STRLEN", "k"); r.Kind != kv.Int || r.Int != 4931 {
		t.Errorf("%+v", r)
	}
}

// If this fails, the replies to a message of GETDEL or SET with GET fit none on their way
// back, at the first attempt as at any later one.
func TestRepliesOfOneCall(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", strings.Repeat("x", kv.MaxValue))
	g := w.leader(1)
	_, view, _ := g.Published()
	var batches []machine.Batch
	for lane := range uint32(7) {
		batches = append(batches, machine.Batch{Lane: shard.Lane{Origin: 4, Num: lane}, Seq: 1, Shard: shard.Of([]byte("k"), testShards), Stamp: view.Clock(), Commands: []kv.Command{command(t, "SET k other NX GET")}})
	}
	for calls := 1; len(batches) > 0; calls++ {
		replies, err := g.Execute(t.Context(), batches)
		must(t, err)
		if n := len(replies); n == 0 || n*kv.MaxValue > MaxReplyBytes+kv.MaxValue || calls > 2 {
			t.Fatalf("%d long replies to call %d", n, calls)
		}
		for _, p := range replies {
			if p.Code != machine.OK || len(p.Replies[0].Data) != kv.MaxValue {
				t.Errorf("%v, %d replies", p.Code, len(p.Replies))
			}
		}
		batches = batches[len(replies):]
		for i := range batches {
			batches[i].InDoubt = true
		}
	}
}

func failedOf(g *Group) error {
	select {
	case err := <-g.Failed():
		return err
	default:
		return nil
	}
}
