package eviction

import (
	"shardkv/internal/base/wake"
	"shardkv/internal/cache"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

const (
	// maxReads bounds the reads that a replica gathers for the others. Further ones are dropped.
	maxReads = 64 << 10
	// readsGrain is the time, in ms, within which a leader passes on only one read of a key.
	readsGrain = 10
)

// record says when the keys of one cache were last used. Every replica keeps it, through all terms.
type record struct {
	shards []table
}

func (r *record) lastUse(s shard.ID, hash uint64) int64 {
	return r.shards[s].LastUse(hash)
}

// record returns that of a cache, which it creates if necessary.
func (e *Evictor) record(db uint8) *record {
	if r := e.records[db].Load(); r != nil {
		return r
	}
	r := &record{shards: make([]table, e.view().Shards())}
	e.records[db].CompareAndSwap(nil, r)
	return e.record(db)
}

// fitRecords divides the memory among the shards of all caches, and drops the records of former caches.
func (e *Evictor) fitRecords() {
	view := e.view()
	report := view.CacheReport()
	var tables []*table
	wanted := int64(1)
	for db := range e.records {
		r := e.records[db].Load()
		if r == nil {
			continue
		}
		keys, isCache := report.KeysByShard[uint8(db)]
		if !isCache && len(report.Shards) > 0 { // A group whose last shard has left may still be asked.
			e.records[db].Store(nil)
			continue
		}
		if !isCache {
			keys = make([]int64, len(r.shards))
		}
		for s := range r.shards {
			wanted += r.shards[s].Recount(keys[s])
			tables = append(tables, &r.shards[s])
		}
	}
	for _, t := range tables {
		t.Fit(float64(e.replica.RecencyBytes()) / float64(wanted))
	}
}

// now returns the leader's log time, which also runs while nothing is logged.
func (e *Evictor) now() int64 { return max(e.view().Clock(), e.clockOffset.Load()+wake.Monotonic()) }

func (e *Evictor) access(db uint8, key []byte) cache.Access {
	return cache.Access{Use: cache.Use{DB: db, Hash: kv.Hash48(key)}, Shard: e.view().Config().Map().Of(key)}
}

func (e *Evictor) touch(a cache.Access) (before int64) {
	return e.record(a.DB).shards[a.Shard].Touch(a.Hash, a.At)
}

// Applied records that the entry which is being applied has used a key.
func (e *Evictor) Applied(db uint8, key []byte) {
	if e.view().Cache(db).Allowance == 0 {
		return
	}
	a := e.access(db, key)
	a.At = e.replica.EntryTime()
	e.touch(a)
}

// Read records that this replica has read a key of a cache.
func (e *Evictor) Read(db uint8, key []byte) { e.read(e.access(db, key)) }

func (e *Evictor) read(a cache.Access) {
	if e.term.Load() != nil {
		a.At = e.now()
		before := e.touch(a)
		if before/readsGrain == a.At/readsGrain {
			return
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.reads) < maxReads {
		e.reads = append(e.reads, a)
	}
}

func (e *Evictor) takeReads() []cache.Access {
	e.mu.Lock()
	defer e.mu.Unlock()
	reads := e.reads
	e.reads = make([]cache.Access, 0, len(reads))
	return reads
}

// TakeAccesses returns the reads since the last call, for the group's other replicas.
func (e *Evictor) TakeAccesses() (accesses []byte) {
	for _, a := range e.takeReads() {
		accesses = a.Append(accesses)
	}
	return accesses
}

// AddAccesses merges what another replica has recorded.
func (e *Evictor) AddAccesses(accesses []byte) {
	view := e.view()
	cache.EachAccess(accesses, func(a cache.Access) {
		switch {
		case int(a.Shard) >= view.Shards() || view.Cache(a.DB).Allowance == 0:
		case a.At != 0:
			e.touch(a)
		case e.term.Load() != nil:
			e.read(a)
		}
	})
}
