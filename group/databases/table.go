// Package databases is the table that a shard keeps of its databases, from cluster version 3
// on: where the keys of each are stored, how many there are, and what flushes have left to delete.
// It must not know how rows are laid out.
package databases

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/standby"
)

const (
	hashBits = 48

	// AllCounted is the Table.Counted of a shard whose counts are complete.
	AllCounted = (kv.Databases + 1) << hashBits
)

// Flushed is a prefix whose rows are being deleted.
type Flushed struct {
	Prefix Prefix
	From   uint64 // the hash below which none is left
}

// Table is the state of one shard. The zero value neither counts nor was flushed.
type Table struct {
	Generations Generations
	keys        []int64   // by database: the rows below Counted, expired ones too
	Counted     uint64    // a Position
	CountUntil  int64     // log time after which a write may stop the counting; 0 = it is off
	Flushed     []Flushed // the newest last
	Sweep       []byte    // where the search for stale hints goes on; empty if there is none
	HadHints    bool      // there has been such a search

	// A flush of these databases has met a lock. They take no new ones before a log time.
	Waiting   kv.DBSet
	WaitUntil int64

	// From cluster version 5 on.
	High       kv.DBSet // the high databases that have ever had a key, so that the others cost nothing
	Flushes    Flushes
	LiveHints  uint64 // that the last sweep has kept
	StaleHints uint64 // an estimate of those that writes have left since it began

	Caches Caches
	Role   standby.State // from cluster version 8 on
}

// Position orders the keys of all databases, given their kv.Hash48.
func Position(db uint8, hash uint64) uint64 { return uint64(db)<<hashBits | hash }

// Uncounted returns the database and the hash at which counting goes on.
func (t *Table) Uncounted() (db uint8, hash uint64) {
	return uint8(t.Counted >> hashBits), t.Counted & (1<<hashBits - 1)
}

// FinishCounting moves Counted behind a database, and past the high ones that never had a key.
func (t *Table) FinishCounting(db uint8) {
	t.Counted = AllCounted
	for next := range t.Used().All() {
		if next > db {
			t.Counted = Position(next, 0)
			return
		}
	}
}

var low = kv.FirstDatabases(kv.LowDatabases)

// Used returns the clients' databases that may have rows. The table may be nil.
func (t *Table) Used() kv.DBSet {
	if t == nil {
		return low
	}
	return low.Union(t.High)
}

// Keys returns the rows of a database that are counted, expired ones too.
func (t *Table) Keys(db uint8) int64 {
	if int(db) >= len(t.keys) {
		return 0
	}
	return t.keys[db]
}

// AddKeys changes what Keys returns.
func (t *Table) AddKeys(db uint8, n int64) {
	if missing := int(db) + 1 - len(t.keys); missing > 0 {
		t.keys = append(t.keys, make([]int64, missing)...)
	}
	t.keys[db] += n
}

// Counts says whether Keys includes the keys of a hash.
func (t *Table) Counts(db uint8, hash uint64) bool {
	return db != kv.FunctionDB && Position(db, hash) < t.Counted
}

// Complete says whether Keys has all keys of a database.
func (t *Table) Complete(db uint8) bool { return t.Counts(db, 1<<hashBits-1) }

// Behind says whether counting is on and has keys left to reach.
func (t *Table) Behind() bool { return t.CountUntil != 0 && t.Counted != AllCounted }

// StopCounting forgets the counts.
func (t *Table) StopCounting() { t.keys, t.Counted, t.CountUntil = nil, 0, 0 }

// Unfinished says whether rows are left to count or to delete.
func (t *Table) Unfinished() bool {
	return t.Behind() || len(t.Flushed) > 0 || len(t.Sweep) > 0
}

// BeginSweep restarts the search for hints.
func (t *Table) BeginSweep() {
	t.Sweep, t.HadHints = []byte{0}, true
	t.LiveHints, t.StaleHints = 0, 0
}

// SweepPlanned says whether a search for hints has yet to take its first step.
func (t *Table) SweepPlanned() bool { return len(t.Sweep) == 1 }

// FreePrefix returns the lowest prefix of a database that has no rows and is not in use.
func (t *Table) FreePrefix(db uint8) (prefix Prefix, ok bool) {
	for g := range uint8(generations) {
		prefix := Prefix{db, g}
		if !t.Generations.Live(prefix) && !slices.ContainsFunc(t.Flushed, func(f Flushed) bool { return f.Prefix == prefix }) {
			return prefix, true
		}
	}
	return Prefix{}, false
}
