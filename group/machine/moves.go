package machine

import (
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// configure takes consecutive configs, one by one, and stops at the first that
// cannot be taken yet. Those that were taken before are passed over.
func (m *Machine) configure(tx Tx, configs []shard.Config) migrate.Outcome {
	out, before := migrate.Already, m.Num()
	for _, c := range configs {
		changed, o := m.state.Advance(c)
		if o == migrate.Already {
			continue
		}
		out = o
		if o != migrate.Done {
			break
		}
		for _, s := range changed {
			m.moved(tx, s)
		}
	}
	if before != m.Num() {
		tx.Put([]byte{configRow}, m.state.Config.Append(nil))
		m.view = nil
	}
	return out
}

// moved follows a change of a shard's status.
func (m *Machine) moved(tx Tx, s shard.ID) {
	m.putShard(tx, s)
	m.updateTracked(s)
	m.cacheWrites.reset()
	m.feedsChanged()
	m.emitMove(s)
	if status := m.state.Shards[s].Status; status.Serves() && status != migrate.Leaving {
		m.history.AddShard(s) // It lacks the writes that another group has made to the shard.
	}
	switch m.state.Shards[s].Status {
	case migrate.Absent, migrate.Pulling:
		m.forget(s)
		m.due[s] = 0
	case migrate.GCing:
		m.watchLanes(s)
	}
	m.view, m.held = nil, nil
}

func (m *Machine) putShard(tx Tx, s shard.ID) {
	row := []byte{shardRow, byte(s >> 8), byte(s)}
	if h := m.state.Shards[s]; h.Status == migrate.Absent {
		tx.Delete(row)
	} else {
		tx.Put(row, h.Append(make([]byte, 0, 48+len(h.Cursor.After))))
	}
}

// freeze stops the service of shards that another group begins to pull.
func (m *Machine) freeze(tx Tx, lost migrate.Lost) migrate.Outcome {
	out := all(lost.Shards, func(s shard.ID) migrate.Outcome {
		out := m.state.Freeze(s, lost.Num)
		if out == migrate.Done {
			m.moved(tx, s)
		}
		return out
	})
	m.findNext()
	m.unwatchLanes()
	return out
}

// install takes a chunk of a shard that is pulled. The clock moves before the
// shard serves: what was seen expired at the donor stays so here.
func (m *Machine) install(tx Tx, c Chunk) migrate.Outcome {
	out := m.state.Accept(c.Shard, c.From, c.Next, c.Last)
	if out != migrate.Done {
		return out
	}
	if c.Restarts() {
		m.moved(tx, c.Shard)
		return out
	}
	m.deleteRows(tx, c)
	for _, kind := range contentKinds(m.version) {
		if kind.unpack != nil {
			kind.unpack(m, tx, c)
		}
	}
	m.putOther(tx, c)
	if !c.Last {
		m.putShard(tx, c.Shard)
		return out
	}
	m.advance(tx, c.Clock)
	m.moved(tx, c.Shard)
	m.adoptTransactions(tx, c.Shard)
	m.adoptTable(tx, c)
	if err := m.loadFeeds(tx, c.Shard); err != nil {
		fail(tx, err)
	}
	m.since[c.Shard] = m.clock
	m.findNext()
	return out
}

// putRows stores the keys of a chunk, which ReadChunk has checked, and their hints.
func (m *Machine) putRows(tx Tx, c Chunk) {
	s := c.Shard
	for _, row := range c.Rows {
		data := make([]byte, 0, prefixLen+len(row.Place))
		data = append(appendPrefix(data, dataRow, s, m.state.Shards[s].Birth), row.Place...)
		val, _ := kv.ReadValue(row.Value)
		tx.Put(data, row.Value)
		if at := m.nextVisit(val); at != 0 {
			m.hint(tx, data, at)
		}
	}
}

// putOther stores the rows of the newer kinds. They prove that the cluster has their version,
// which this group needs to hash them and pass them on.
func (m *Machine) putOther(tx Tx, c Chunk) {
	for _, other := range c.Other {
		kind := contentKind(other.Place[0])
		m.upgrade(tx, kind.since)
		row := append(prefixOf(kind.tag, c.Shard, m.state.Shards[c.Shard].Birth), other.Place[1:]...)
		tx.Put(row, other.Value)
		if kind.arrived != nil {
			kind.arrived(m, tx, row, other.Value)
		}
	}
}

func (m *Machine) drop(tx Tx, s shard.ID, lost migrate.Lost) migrate.Outcome {
	out := m.state.Drop(s, lost.Num, lost.Epoch)
	if out == migrate.Done {
		m.moved(tx, s)
	}
	return out
}

func (m *Machine) served(tx Tx, s shard.ID, num uint64) migrate.Outcome {
	out := m.state.Served(s, num)
	if out == migrate.Done {
		m.putShard(tx, s)
		m.view, m.held = nil, nil
	}
	return out
}
