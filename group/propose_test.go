package group

import (
	"errors"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

// If this fails, a batch that comes just before a replica leads is executed with a
// clock that stands, and the lives that it gives to keys are over at once.
func TestNoBatchBeforeLeading(t *testing.T) {
	w := newWorld(t, "a", "b", "c")
	alone := w.open(1, w.nodes[0]) // it never leads
	if err := alone.awaitClock(t.Context()); !errors.Is(err, consensus.ErrNotLeader) {
		t.Errorf("a replica that does not lead proposes: %v", err)
	}
}

// If this fails, the log gets an entry that stops some replicas, or all.
func TestLeaderLogsOnlyWhatReplicasUnderstand(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "")
	g := w.leader(1)
	_, view, _ := g.Published()
	batch := func(lane uint32, cmds ...kv.Command) machine.Batch {
		return machine.Batch{Lane: shard.Lane{Origin: 5, Num: lane}, Seq: 1, Shard: shard.Of([]byte("k"), testShards), Stamp: view.Clock(), Commands: cmds}
	}
	grow := command(t, "APPEND k x")
	for _, bad := range []kv.Command{{Op: 250, Args: grow.Args}, {Op: kv.OpSetRange, Args: grow.Args[:1]}} {
		if _, err := g.Execute(t.Context(), []machine.Batch{batch(0, grow), batch(1, bad)}); !errors.Is(err, wire.ErrMalformed) {
			t.Fatalf("%+v: %v", bad, err)
		}
	}
}

// If this fails, a large transaction fills the memtable at full speed, and every client stalls.
func TestApplyIsPacedByItsPart(t *testing.T) {
	var intents txn.Table
	intents.Add(&txn.Record{Step: txn.Step{Kind: txn.Prepare, ID: txn.ID{Seq: 1}, Part: 7}, Bytes: 1 << 20}, shard.Map{})
	for seq, want := range map[uint64]int{1: 1<<20 + 40, 2: 40} {
		apply := machine.EncodedBatch{Data: make([]byte, 40), Step: &txn.Step{Kind: txn.Apply, ID: txn.ID{Seq: seq}}}
		if got := storedBytes(&intents, apply); got != want {
			t.Errorf("transaction %d: %d bytes, want %d", seq, got, want)
		}
	}
}

// If this fails, a wide batch outruns the move of a shard other than its first.
func TestAdmissionOfWideBatches(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "")
	g, moving := w.leader(1), shard.Of([]byte("k"), testShards)
	view := func() *machine.View { return g.published.Load().View }
	batch := machine.Batch{Lane: shard.Lane{Origin: 5}, Shard: (moving + 1) % testShards, Stamp: view().Clock(), Wide: true}
	batch.Commands = []kv.Command{command(t, "SET k v")}
	send := func() machine.Code {
		batch.Seq++
		replies, err := g.Execute(t.Context(), []machine.Batch{batch})
		must(t, err)
		return replies[0].Code
	}
	log := func(entry []byte) {
		_, err := g.entry(t.Context(), func(int64) []byte { return entry })
		must(t, err)
	}
	if code := send(); code != machine.OK {
		t.Fatalf("%v before the move", code)
	}

	owners := all(1)
	owners[moving] = 2
	w.config(owners...)
	w.await("the move", func() bool { return view().Shard(moving).Status == migrate.Leaving })
	at := migrate.Place{Shard: moving, Cursor: migrate.Cursor{Num: view().Num(), Phase: migrate.CatchUp, Journal: 7}}
	log(view().Prepare(nil, []migrate.Place{at}, 1, migrate.Journal{ID: 7, Limit: machine.JournalBytes})(0))
	w.await("a throttled batch", func() bool {
		g.backlogs.Sent(machine.Chunk{Shard: moving})
		for offset := range uint64(30) { // each chunk halves the backlog that is allowed
			g.backlogs.Sent(machine.Chunk{Shard: moving, Live: true, From: at.Cursor, Next: migrate.Cursor{Journal: 7, Offset: offset}})
		}
		return send() == machine.Throttled
	})
}
