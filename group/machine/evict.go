package machine

import (
	"shardkv/internal/cache"
	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// eviction is the body of an Evict entry.
type eviction struct {
	db   uint8
	keys [][]byte
}

// EncodeEvict makes the entry that evicts up to cache.MaxVictims keys in order, as long as their
// cache has a surplus. So an entry that is late or repeated takes no more than it should.
func EncodeEvict(stamp int64, db uint8, keys [][]byte) []byte {
	b := wire.AppendUvarints(append(head(Evict, stamp, 0), db), uint64(len(keys)))
	return kv.AppendItem(b, keys)
}

func readEviction(r *wire.Reader) eviction {
	e := eviction{db: r.Byte()}
	e.keys = make([][]byte, readCount(r, 1, cache.MaxVictims))
	for i := range e.keys {
		e.keys[i] = r.Bytes()
	}
	return e
}

// evict applies an Evict entry. It checks all that the leader has, since that may have changed.
func (m *Machine) evict(tx Tx, e eviction, res *Result) {
	if m.barrier != 0 {
		return
	}
	usage := m.sumCaches().of(e.db)
	budget := cacheRows
	for _, key := range e.keys {
		if budget <= 0 {
			return
		}
		s := m.shardOf(key)
		if !m.state.Shards[s].Status.Serves() || !m.txns.Empty() && m.txns.Blocks(kv.Key{DB: e.db, Name: string(key)}, true) {
			continue
		}
		old, found := newRows(tx, s, m.state.Shards[s].Birth, m.generations(s)).Get(e.db, key)
		budget -= 1 + len(old.Data)>>10 + 2*int(min(old.Len, inlineLen))
		if !found || kv.Expired(old, m.clock) || usage.Volatile && old.ExpireAt == 0 {
			continue
		}
		size := cache.SizeOf(key, old)
		if !usage.MayEvict(size) {
			return
		}
		m.emitEvent(s, e.db, key, uint8(kv.EventEvicted))
		m.write(tx, s, kv.Write{DB: e.db, Key: key, Delete: true}, 0)
		m.tables[s].Cache(e.db).Evicted++
		m.tables[s].Caches.Evicted++
		res.Keys++
		res.Freed += size
		usage.Bytes -= size
	}
}

// useFunc is told of a key that a command has used.
type useFunc func(db uint8, key []byte)

// OnUse has functions told of the keys that commands use in caches: applied by entries, and read,
// from any goroutine, by reads. Walks and backups use none. The functions must not keep the key.
func (m *Machine) OnUse(applied, read func(db uint8, key []byte)) {
	m.used = applied
	m.readUsed = read
	m.view = nil
}

// noteUse reports a key that an entry writes.
func (m *Machine) noteUse(db uint8, key []byte) {
	if m.used != nil {
		m.used(db, key)
	}
}

// noteCommand reports the keys of a logged command, which need not write them.
func (m *Machine) noteCommand(c *kv.Command) {
	if m.hasCaches && m.used != nil {
		m.used.reportKeys(c)
	}
}

func (v *View) tracksUse(db uint8) bool { return v.Cache(db).Allowance > 0 && v.used != nil }

// noteRead reports the keys of a read.
func (v *View) noteRead(c *kv.Command) {
	if v.tracksUse(c.DB) {
		v.used.reportKeys(c)
	}
}

// noteLoad reports a key that a transaction has read.
func (v *View) noteLoad(key kv.Key) {
	if v.tracksUse(key.DB) {
		v.used(key.DB, []byte(key.Name))
	}
}

// reportKeys leaves out the commands that only describe a key, as Redis does.
func (f useFunc) reportKeys(c *kv.Command) {
	switch c.Op.Spec().Name {
	case "exists", "type", "ttl", "pttl", "expiretime", "pexpiretime", "object", "memory", "upkeep":
		return
	}
	for _, key := range c.Keys() {
		f(c.DB, key)
	}
}
