package machine

import (
	"shardkv/internal/changes"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/migrate"
)

// OnChange has f told of the change stream's records. They depend on the log alone,
// and are not replicated state. f must not keep the key.
func (m *Machine) OnChange(f func(changes.Record)) { m.onChange = f }

func (m *Machine) emit(r changes.Record) {
	if m.onChange != nil && r.DB != kv.FunctionDB { // which clients do not see
		m.onChange(r)
	}
}

// emitChanged reports that what a client has read of the key of a row is out of date.
func (m *Machine) emitChanged(s shard.ID, keyRow []byte, origin uint64) {
	db, place := splitKeyRow(keyRow)
	m.emit(changes.Record{Kind: changes.Changed, Shard: s, DB: db, Key: place[hashLen:], Origin: origin})
}

// emitIntent reports the keys that a Prepare will write, since its client is answered before the Apply.
func (m *Machine) emitIntent(step *txn.Step) {
	for i := range step.Ops {
		if w := step.Ops[i].Write; w != nil {
			m.emit(changes.Record{Kind: changes.Changed, Shard: m.shardOf(w.Key), DB: w.DB, Key: w.Key, Origin: w.Origin})
		}
	}
}

// emitEvent reports a keyspace event.
func (m *Machine) emitEvent(s shard.ID, db uint8, key []byte, code uint8) {
	m.emit(changes.Record{Kind: changes.Event, Shard: s, DB: db, Key: key, Event: code})
}

// emitFlush reports that a database of a shard was emptied.
func (m *Machine) emitFlush(s shard.ID, db uint8) {
	m.emit(changes.Record{Kind: changes.Flushed, Shard: s, DB: db})
}

// emitMove reports a shard whose status has just changed, if its service began or ended.
func (m *Machine) emitMove(s shard.ID) {
	switch h := m.state.Shards[s]; h.Status {
	case migrate.BePulling:
		m.emit(changes.Record{Kind: changes.Departed, Shard: s, Peer: h.Peer, Num: h.Num})
	case migrate.GCing, migrate.Serving:
		m.emit(changes.Record{Kind: changes.Arrived, Shard: s, Peer: h.Peer, Num: h.Num})
	}
}

// Holdings returns where a reader of the change stream who starts here finds the shards.
func (v *View) Holdings() []changes.Holding {
	list := make([]changes.Holding, len(v.shards))
	for s, h := range v.shards {
		list[s] = changes.Holding{Serves: h.status.Serves(), Num: v.config.Num}
		if h.status == migrate.Leaving || h.status == migrate.Pulling {
			list[s].Num--
		}
	}
	return list
}
