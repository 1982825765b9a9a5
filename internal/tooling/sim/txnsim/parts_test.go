package txnsim

import (
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// noteParts counts the states of a transaction in parts that a step has reached, and
// checks a backup of the rarest.
func (g *group) noteParts(b machine.Batch, reply machine.BatchReply) {
	if b.Step == nil || reply.Code != machine.OK || g.w.lossy {
		return
	}
	part := g.leader.Publish().Transactions().FirstPart(b.Shard, b.Step.ID)
	switch {
	case part == nil:
	case part.IsHold():
		g.w.reached["hold"]++
	case b.Step.Kind == txn.Commit:
		g.w.reached["home has parts"]++
	case b.Step.Part > 0 && len(b.Step.Ops) == 0:
		g.w.reached["copy awaited in another group"]++
	case b.Step.Kind == txn.Apply && len(part.Ops) > 0 && slices.Contains(collections, part.Ops[0].Key.Name):
		g.w.reached["collection half applied"]++
		g.w.checkCut()
	}
}

// checkNoRowsLeft lets Ticks clean up. Then the shards must hold no element rows but those
// of the keys, and no piece of a record.
func (w *world) checkNoRowsLeft() {
	for _, g := range w.groups {
		for i := 0; g.commit(machine.EncodeTick(g.leader.Clock()+1)).More || i < 2; i++ {
		}
		w.changed()
		view, rows := g.leader.Publish(), 0
		garbage := machine.Garbage(&g.leader.rows, view)
		for _, row := range g.leader.rows.All() {
			left := slices.ContainsFunc(garbage, func(prefix []byte) bool { return row.Key[:min(len(prefix), len(row.Key))] == string(prefix) })
			if !left && (row.Key[0] == 'e' || row.Key[0] == 't') {
				rows++
			}
		}
		for s := range shard.ID(shards) {
			if view.Accepts(s) != machine.OK {
				continue
			}
			view.KeysFrom(&g.leader.rows, s, nil, func(db uint8, key []byte, header kv.Value) bool {
				if header.Type != kv.String && header.Packed == nil {
					view.Keyspace(&g.leader.rows, s).Elements(db, key, header, kv.Range{}, func(_, _ []byte) bool { rows--; return true })
				}
				return true
			})
		}
		if rows != 0 {
			w.fail("LEAK", "group %d has %d rows that no key owns", g.gid, rows)
		}
	}
}
