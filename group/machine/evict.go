package machine

import (
	"shardkv/group/databases"
	"shardkv/internal/cache"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// eviction is the body of an Evict entry.
type eviction struct {
	db      uint8
	seen    int64
	victims []cache.Victim
	grant   cache.Grant // zero before cluster version 7
}

// EncodeEvict makes the entry that evicts up to cache.MaxVictims keys in order, as long as their
// cache has a surplus. So an entry that is late or repeated takes no more than it should.
// seen is the log time of the view in which the victims were found. A cache.Grant may be appended.
func EncodeEvict(stamp int64, db uint8, seen int64, victims []cache.Victim) []byte {
	b := wire.AppendUvarints(append(head(Evict, stamp, 32*len(victims)), db), uint64(seen), uint64(len(victims)))
	for _, v := range victims {
		b = wire.AppendUvarints(wire.AppendBytes(b, v.Key), uint64(v.Len), uint64(v.ExpireAt))
	}
	return b
}

func readEviction(r *wire.Reader) eviction {
	e := eviction{db: r.Byte(), seen: int64(r.Uvarint())}
	e.victims = make([]cache.Victim, readCount(r, 3, cache.MaxVictims))
	for i := range e.victims {
		e.victims[i] = cache.Victim{Key: r.Bytes(), Len: int64(r.Int(kv.MaxString)), ExpireAt: int64(r.Uvarint())}
	}
	e.grant = cache.ReadGrant(r)
	return e
}

// evict applies an Evict entry. It checks all that the leader has, since that may have changed.
func (m *Machine) evict(tx Tx, e eviction, res *Result) {
	if m.barrier != 0 {
		return
	}
	usage := cache.Find(m.sumCaches().usage, e.db)
	if e.grant.Evicts {
		if e.grant.Share != usage.Allowance { // The size has changed, or a shard has moved.
			return
		}
		usage.Allowance = e.grant.Allowance
	}
	budget := cacheRows
	for _, victim := range e.victims {
		key := victim.Key
		s := m.shardOf(key)
		if !m.state.Shards[s].Status.Serves() || !m.txns.Empty() && m.txns.Blocks(kv.Key{DB: e.db, Name: string(key)}, true) {
			continue
		}
		if m.closed(s) {
			continue
		}
		row := m.slab.take(prefixLen + databases.MaxPrefixLen + hashLen + len(key))
		row = appendPlace(appendKeyPrefix(row, s, m.state.Shards[s].Birth, m.generations(s).Prefix(e.db)), key)
		old, found := m.victimValue(tx, row, victim, e.seen)
		if !found || kv.Expired(old, m.clock) || usage.Volatile && old.ExpireAt == 0 {
			continue
		}
		size := cache.SizeOf(key, old)
		if budget <= 0 || !usage.MayEvict(size) {
			return
		}
		m.recordEvents(tx, s, e.db, key, []kv.Event{kv.EventEvicted})
		m.emitEvent(s, e.db, key, uint8(kv.EventEvicted))
		if old.Type == kv.String {
			m.deleteString(tx, s, row, old)
		} else {
			m.write(tx, s, kv.Write{DB: e.db, Key: key, Delete: true}, 0)
		}
		m.tables[s].Cache(e.db).Evicted++
		m.tables[s].Caches.Evicted++
		res.Keys++
		res.Freed += size
		usage.Bytes -= size
		budget -= 1 + int(min(size, kv.MaxValue)>>10+2*min(old.Len, inlineLen))
	}
}

// victimValue returns what a victim holds now, with the length of a string in Bytes instead of its
// data. The result is the same whether or not this replica has to look it up.
func (m *Machine) victimValue(r Reader, row []byte, victim cache.Victim, seen int64) (kv.Value, bool) {
	if victim.Len == 0 || m.cacheWrites.since(hash48(victim.Key), seen) {
		v, found := getValue(r, row)
		if !found || v.Type != kv.String {
			return v, found
		}
		victim = cache.VictimOf(victim.Key, v)
	}
	return kv.Value{Bytes: victim.Len, ExpireAt: victim.ExpireAt}, true
}

// sizedDeleter is a Tx that deletes a row faster if it is told about the length of its value.
type sizedDeleter interface {
	DeleteSized(row []byte, valueLen int64)
}

// sizedRow is a row that a scan has found, and that deleteSized need not look up.
type sizedRow struct {
	row      []byte
	valueLen int64
}

// deleteString is write for the deletion of a string that victimValue has returned.
func (m *Machine) deleteString(tx Tx, s shard.ID, row []byte, old kv.Value) {
	m.noteWrite(tx, s, row, false)
	m.emitChanged(s, row, 0)
	m.countRow(s, row, -1)
	m.measureRow(s, row, old, -1)
	if m.samplesHint(s, row) {
		m.noteStaleHint(tx, s, old, &kv.Write{Delete: true})
	}
	deleteSized(tx, row, old.Bytes)
}

func deleteSized(tx Tx, row []byte, valueLen int64) {
	if sized, ok := tx.(sizedDeleter); ok {
		sized.DeleteSized(row, valueLen)
	} else {
		tx.Delete(row)
	}
}

// writeSlots is far more than the keys that are written between a leader's sample and its entry.
const writeSlots = 1 << 15

// writeTimes tells which keys of caches may have changed since a log time. It is not replicated
// state. The zero value knows nothing.
type writeTimes struct {
	from   int64 // it has all writes after this time; 0 = none
	byHash *[writeSlots]int64
}

// reset follows a change of keys that note is not told of.
func (w *writeTimes) reset() { w.from = 0 }

func (w *writeTimes) note(hash uint64, now int64) {
	if w.byHash == nil {
		w.byHash = new([writeSlots]int64)
	}
	if w.from == 0 {
		w.from = now
	}
	w.byHash[hash%writeSlots] = now
}

func (w *writeTimes) since(hash uint64, at int64) bool {
	return w.from == 0 || w.from >= at || w.byHash[hash%writeSlots] >= at
}
