package backup

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/migrate"
)

// prepare stores the writes of commands as an intent.
func (r *replica) prepare(id txn.ID, lines ...string) {
	keys := kv.NewOverlay(r.m.Publish().Keyspace(&r.rows, 0))
	for _, line := range lines {
		_, writes := kv.Exec(keys, r.parse(0, line), r.now)
		keys.Apply(writes)
	}
	step := &txn.Step{Kind: txn.Prepare, ID: id, Stamp: r.now}
	for _, w := range keys.Writes() {
		step.Ops = append(step.Ops, txn.Op{Key: kv.Key{Name: string(w.Key)}, Write: &w})
	}
	r.apply(machine.Batch{Step: step})
}

func TestIntentsFollowTheirDecision(t *testing.T) {
	src, want, restored := newReplica(t), newReplica(t), newReplica(t)
	setup := []string{"MSET changed 1 deleted 1 kept 1", "RPUSH list" + strings.Repeat(" x", recordItems+5)}
	change := []string{"INCR changed", "DEL deleted", "HSET new f v", "LPOP list", "RPUSH list y"}
	committed, open := txn.ID{Seq: 3}, txn.ID{Seq: 4} // the numbers of their batches
	want.do(0, append(setup, change...)...)
	src.do(0, setup...)
	src.prepare(committed, change...)
	src.prepare(open, "INCR kept", "SET never 1")

	participant := StateOf(src.m.Publish())
	for i := range participant.Intents {
		participant.Intents[i].Home = 1
	}
	home := State{Copies: map[shard.ID]Copy{1: {Status: migrate.Serving}}, Committed: []string{committed.String()}}
	reports := []Report{{GID: 1, Pinned: participant, Lifted: participant}, {GID: 2, Pinned: home, Lifted: home}}
	cut, err := Choose(2, reports)
	if err != nil || len(cut.Missing)+len(cut.Undecided) > 0 {
		t.Fatalf("%+v, %v", cut, err)
	}
	restored.load(src.export(cut.Sources[0], 1))
	if !bytes.Equal(restored.export(onlyShard, PageBytes), want.export(onlyShard, PageBytes)) {
		t.Error("the backup does not have exactly the committed transaction")
	}
	if cut, err := Choose(2, reports[:1]); err != nil || !slices.Equal(cut.Undecided, []string{committed.String(), open.String()}) {
		t.Errorf("without the home shard: %+v, %v", cut, err)
	}
}

func TestBarrierStopsEveryStep(t *testing.T) {
	r := newReplica(t)
	r.m.Step(&r.rows, machine.EncodeBarrier(r.now, 1, true))
	for kind := range txn.Forget + 1 {
		b := machine.Batch{Seq: 1, Stamp: r.now, Step: &txn.Step{Kind: kind, Stamp: r.now}}
		if code := r.m.Step(&r.rows, machine.EncodeBatches(r.now, [][]byte{b.Append(nil)})).Replies[0].Code; code != machine.Throttled {
			t.Errorf("step %d: %v", kind, code)
		}
	}
}
