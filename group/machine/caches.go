package machine

import (
	"math"
	"slices"

	"shardkv/group/databases"
	"shardkv/internal/cache"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// cacheRows is about how many rows a Caches or Evict entry visits. A row counts once more for
// each KiB. It is part of the log's format.
const cacheRows = 8192

// cacheTotals sums up the tables of the served shards.
type cacheTotals struct {
	usage     []cache.Usage
	keys      [][]int64 // of each in usage, by shard
	num       uint64    // the lowest of their settings
	newest    settings.Caches
	evicted   int64
	measuring bool
}

// EncodeCaches makes the entry that gives the served shards these settings, unless they have newer
// ones, and measures more of the keys that a new cache had before. See View.WantsCaches.
func EncodeCaches(stamp int64, c settings.Caches) []byte { return c.Append(head(Caches, stamp, 0)) }

// WantsCaches says whether a Caches entry with these settings has something to do.
func (v *View) WantsCaches(c settings.Caches) bool { return v.caches.num < c.Num || v.caches.measuring }

// CacheSettings returns the newest that a served shard has.
func (v *View) CacheSettings() settings.Caches { return v.caches.newest }

// Caches returns the usage of each cache. The slice must not be changed.
func (v *View) Caches() []cache.Usage { return v.caches.usage }

// Cache returns the usage of a database, which is zero unless it is a cache.
func (v *View) Cache(db uint8) cache.Usage { return cache.Find(v.caches.usage, db) }

// CacheReport returns all of a report that is replicated.
func (v *View) CacheReport() cache.Report {
	r := cache.Report{Num: v.caches.num, Caches: v.caches.usage, Evicted: v.caches.evicted, KeysByShard: map[uint8][]int64{}}
	for i, u := range r.Caches {
		r.KeysByShard[u.DB] = v.caches.keys[i]
	}
	for s, h := range v.shards {
		if h.status.Serves() {
			r.Shards = append(r.Shards, s)
		}
	}
	return r
}

func (m *Machine) sumCaches() cacheTotals {
	if !m.hasCaches {
		return cacheTotals{}
	}
	sum := cacheTotals{num: math.MaxUint64}
	var place, measured [math.MaxUint8 + 1]uint16 // by database: 1 + its index in sum.usage, and a number of shards
	var served uint16
	for s, t := range m.tables {
		if !m.state.Shards[s].Status.Serves() {
			continue
		}
		served++
		if t == nil {
			sum.num = 0
			continue
		}
		sum.num = min(sum.num, t.Caches.Num)
		if t.Caches.Num > sum.newest.Num {
			sum.newest = t.Caches.Caches
		}
		sum.evicted += t.Caches.Evicted
		for i, c := range t.Caches.List {
			if place[c.DB] == 0 {
				sum.usage = append(sum.usage, cache.Usage{DB: c.DB})
				sum.keys = append(sum.keys, make([]int64, len(m.tables)))
				place[c.DB] = uint16(len(sum.usage))
			}
			u, contents := &sum.usage[place[c.DB]-1], &t.Caches.Contents[i]
			u.Volatile = u.Volatile || c.Volatile
			u.Allowance += c.Size / int64(len(m.tables))
			if !t.Role.Closed() { // A standby neither evicts nor waits for room.
				u.Bytes += contents.Bytes
			}
			u.Keys += contents.Keys
			sum.keys[place[c.DB]-1][s] = contents.Keys
			u.Evicted += contents.Evicted
			if contents.Measured == databases.AllMeasured {
				measured[c.DB]++
			} else {
				sum.measuring = true
			}
		}
	}
	for i, u := range sum.usage {
		sum.usage[i].Exact = measured[u.DB] == served
	}
	return sum
}

// setCaches applies a Caches entry. The settings go first, so that a long measurement does not delay them.
func (m *Machine) setCaches(tx Tx, next settings.Caches) migrate.Outcome {
	if m.version < version.Caches {
		return migrate.Invalid
	}
	m.hasCaches = true
	m.cacheWrites.reset()
	m.view = nil
	budget := cacheRows
	for s := range shard.ID(len(m.tables)) {
		if budget > 0 && m.state.Shards[s].Status.Serves() && m.table(s).Caches.Num < next.Num {
			m.tables[s].SetCaches(next)
			m.tableChanged(s)
			budget -= 1 + len(next.List)
		}
	}
	for s := range shard.ID(len(m.tables)) {
		if budget > 0 && m.state.Shards[s].Status.Serves() {
			for _, c := range m.tables[s].Caches.List {
				budget = m.measure(tx, s, c.DB, budget)
			}
		}
	}
	return migrate.Done
}

// measure adds further keys to the contents of a cache, and returns what is left of a budget of rows.
func (m *Machine) measure(tx Tx, s shard.ID, db uint8, budget int) int {
	c := m.tables[s].Cache(db)
	if c.Measured == databases.AllMeasured {
		return budget
	}
	last := c.Measured
	c.Measured = databases.AllMeasured
	prefix := appendKeyPrefix(nil, s, m.state.Shards[s].Birth, m.generations(s).Prefix(db))
	tx.Scan(prefix, appendHash(slices.Clone(prefix), last), func(row, value []byte) bool {
		hash := placeHash(row[len(prefix):])
		if budget <= 0 && hash != last { // a position cannot fall between keys of one hash
			c.Measured = hash
			return false
		}
		v, ok := readValue(tx, row, value)
		c.Keys++
		c.Bytes += cache.SizeOf(row[len(prefix)+hashLen:], v)
		last = hash
		budget -= 1 + len(value)>>10
		return ok
	})
	m.tableChanged(s)
	return budget - 1
}

// measureRow follows a value that a key's row gains (1) or loses (-1).
func (m *Machine) measureRow(s shard.ID, row []byte, v kv.Value, change int64) {
	db, place := splitKeyRow(row)
	if c := m.tables[s].Cache(db); c != nil && placeHash(place) < c.Measured {
		m.cacheWrites.note(placeHash(place), m.clock)
		c.Keys += change
		size := cache.SizeOf(place[hashLen:], v)
		c.Bytes += change * size
		if change > 0 && m.stored != nil {
			m.stored(db, place[hashLen:], size)
		}
		m.tableChanged(s)
		m.view = nil
	}
}
