package machine

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// A wide intent stands for the intents of several shards, and is stored under one of them. It is
// split before anything treats those shards apart: a move, a repair, a backup, or a step for one.

// putIntent stores the writes of a Prepare, and locks its keys.
func (m *Machine) putIntent(tx Tx, s *txn.Step) {
	rec := &txn.Record{Step: *s, Time: m.clock, FirstID: m.announce(tx, s)}
	leaving := func(id shard.ID) bool { return m.state.Shards[id].Status == migrate.Leaving }
	if slices.ContainsFunc(s.Covered, leaving) {
		m.putByShard(tx, rec)
	} else {
		m.putRecord(tx, rec)
	}
	m.emitIntent(s)
}

func (m *Machine) splitIntents(tx Tx, wide ...*txn.Record) {
	for _, rec := range wide {
		m.deleteRecord(tx, rec)
		m.putByShard(tx, rec)
	}
}

// putByShard stores an intent for each shard of a wide one. Its ops are ordered by shard, so each
// keeps the ID that is reserved for its collection.
func (m *Machine) putByShard(tx Tx, wide *txn.Record) {
	if wide.Link == txn.PatternHold {
		m.holdByShard(tx, *wide)
		return
	}
	ops := map[shard.ID][]txn.Op{}
	for _, op := range wide.Ops {
		s := op.Shard(m.state.Config.Map())
		ops[s] = append(ops[s], op)
	}
	rec := *wide
	rec.Covered = nil
	for _, s := range wide.Covered {
		rec.Shard = s
		rec.Ops = ops[s]
		m.putRecord(tx, &rec)
		rec.FirstID += uint64(len(rec.Ops))
	}
}

// announce lets queries read through a new intent, and returns its txn.Record.FirstID. Its writes
// enter the History at once, and its collections get their IDs, which settles their headers.
func (m *Machine) announce(tx Tx, s *txn.Step) uint64 {
	if m.version < version.ReadableIntents || s.Part > 0 {
		return 0
	}
	var withCollections []shard.ID
	last := m.lastID[s.Shard]
	for i := range s.Ops {
		w := s.Ops[i].Write
		if w == nil {
			continue
		}
		m.history.Add(hash48(w.Key))
		if w.Value.Type != kv.String {
			id := m.shardOf(w.Key)
			withCollections = append(withCollections, id)
			last = max(last, m.lastID[id])
		}
	}
	end := last + uint64(len(s.Ops))
	for _, id := range withCollections { // each shard counts its own IDs
		if m.lastID[id] < end {
			m.takeIDs(tx, id, end-m.lastID[id])
		}
	}
	return last + 1
}
