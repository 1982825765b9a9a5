package txn

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/google/btree"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// treeDegree is small, because each change after a snapshot copies the nodes on its path.
const treeDegree = 8

// Table indexes the records of a group and the locks of its intents. The zero value
// is empty. It is derived from rows.
type Table struct {
	records *btree.BTreeG[*Record] // nil while empty
	locks   *btree.BTreeG[lock]
	wide    []*Record // the intents over several shards; snapshots share the slice

	patterns int       // records with the link PatternHold, which have no entries in locks
	keys     shard.Map // finds the holds of a key among those
}

type lock struct {
	key kv.Key
	rec *Record // nil in a pivot, which precedes the locks of its key
	op  int
}

// compareLocks puts the holds of a key last, so that its first lock tells whether it may be written.
func compareLocks(a, b lock) int {
	if order := cmp.Or(strings.Compare(a.key.Name, b.key.Name), cmp.Compare(a.key.DB, b.key.DB)); order != 0 {
		return order
	}
	switch {
	case a.rec == b.rec:
		return 0
	case a.rec == nil:
		return -1
	case b.rec == nil:
		return 1
	case a.rec.IsHold() == b.rec.IsHold():
		return compareRecords(a.rec, b.rec)
	case a.rec.IsHold():
		return 1
	}
	return -1
}

func compareRecords(a, b *Record) int {
	return cmp.Or(cmp.Compare(a.Shard, b.Shard), a.ID.Compare(b.ID), cmp.Compare(a.Part, b.Part))
}

// Empty says whether the table has no record.
func (t *Table) Empty() bool { return t.records == nil }

// Snapshot returns a copy in constant time. Other goroutines may read it.
func (t *Table) Snapshot() Table {
	if t.Empty() {
		return Table{}
	}
	return Table{t.records.Clone(), t.locks.Clone(), t.wide, t.patterns, t.keys}
}

// Add adds a record and takes its locks. Of a part it keeps only those; the writes stay in its rows.
func (t *Table) Add(rec *Record, keys shard.Map) {
	if rec.Part > 0 {
		rec = rec.locksOnly()
	}
	if t.Empty() {
		t.records = btree.NewG(treeDegree, func(a, b *Record) bool { return compareRecords(a, b) < 0 })
		t.locks = btree.NewG(treeDegree, func(a, b lock) bool { return compareLocks(a, b) < 0 })
	}
	t.records.ReplaceOrInsert(rec)
	if rec.Wide() {
		t.wide = append(slices.Clip(t.wide), rec)
	}
	if rec.Link == PatternHold {
		t.patterns++
		t.keys = keys
		return
	}
	for i := range rec.Ops {
		t.locks.ReplaceOrInsert(lock{rec.Ops[i].Key, rec, i})
	}
}

// Remove removes a record of the table and releases its locks.
func (t *Table) Remove(rec *Record) {
	for _, op := range rec.Ops {
		t.locks.Delete(lock{key: op.Key, rec: rec})
	}
	if rec.Link == PatternHold {
		t.patterns--
	}
	if at := slices.Index(t.wide, rec); at >= 0 {
		t.wide = slices.Concat(t.wide[:at], t.wide[at+1:])
	}
	if t.records.Delete(rec); t.records.Len() == 0 {
		*t = Table{}
	}
}

// Get returns a shard's record of a transaction unless that has parts, or nil.
func (t *Table) Get(s shard.ID, id ID) *Record {
	if t.Empty() {
		return nil
	}
	for _, rec := range t.wide {
		if rec.ID == id && rec.Covers(s) && rec.Part == 0 {
			return rec
		}
	}
	rec, _ := t.records.Get(&Record{Step: Step{Shard: s, ID: id}})
	return rec
}

// FirstPart returns the first part that a shard still has of a transaction, or nil.
func (t *Table) FirstPart(s shard.ID, id ID) *Record {
	if t.Empty() {
		return nil
	}
	var rec *Record
	t.records.AscendGreaterOrEqual(&Record{Step: Step{Shard: s, ID: id, Part: 1}}, func(next *Record) bool {
		rec = next
		return false
	})
	if rec == nil || rec.Shard != s || rec.ID != id {
		return nil
	}
	return rec
}

func (t *Table) lastPart(s shard.ID, id ID) *Record {
	if t.Empty() {
		return nil
	}
	var rec *Record
	t.records.DescendLessOrEqual(&Record{Step: Step{Shard: s, ID: id, Part: math.MaxInt}}, func(last *Record) bool {
		rec = last
		return false
	})
	if rec == nil || rec.Shard != s || rec.ID != id || rec.Part == 0 {
		return nil
	}
	return rec
}

// LeavesGap says whether a step is a linked part whose shard lacks the one before.
func (t *Table) LeavesGap(s *Step) bool {
	if s.Link == Unlinked || s.Link == PatternHold || s.Part == 1 {
		return false
	}
	last := t.lastPart(s.Shard, s.ID)
	return last == nil || last.Part != s.Part-1
}

// MustApply says whether a shard applies its intents of a transaction, given whether the home has
// a decision. The two differ only after a group has lost data, and then keep each key whole: a
// shard that has applied a part applies the rest, and one that lacks a part applies none.
func (t *Table) MustApply(s shard.ID, id ID, decided bool) bool {
	first := t.FirstPart(s, id)
	if first == nil || first.Link == Unlinked {
		return decided
	}
	if first.IsHold() {
		return false
	}
	return first.Part > 1 || decided && t.lastPart(s, id).Link == Complete
}

// LockedByOtherPart says whether another part of the step's transaction locks a key.
func (t *Table) LockedByOtherPart(s *Step, key kv.Key) bool {
	if s.Part == 0 {
		return false
	}
	for rec := range t.Holders(key) {
		if rec.ID == s.ID && rec.Part != s.Part {
			return true
		}
	}
	return false
}

// Behind returns how many records a transaction in parts has that has kept a query from a key for
// StuckAfter, or 0 if there is none.
func (t *Table) Behind(q *Query, now int64) (records int) {
	for i := range q.Ops {
		for holder, op := range t.Obstacles(q.Ops[i].Key, q.Owner) {
			if holder.Part > 0 && now-holder.Time >= StuckAfter && (q.Exclusive || holder.Ops[op].Exclusive()) {
				return t.Records(holder.ID)
			}
		}
	}
	return 0
}

// Records counts the records of a transaction. While it works in parts, their number changes.
func (t *Table) Records(id ID) int {
	return len(slices.DeleteFunc(t.All(), func(rec *Record) bool { return rec.ID != id }))
}

// Blocks says whether a lock keeps others from reading a key, or from writing it.
func (t *Table) Blocks(key kv.Key, write bool) bool { return t.BlocksOwner(key, Owner{}, write) }

// BlocksOwner is Blocks for an attempt, which passes its own holds.
func (t *Table) BlocksOwner(key kv.Key, owner Owner, write bool) bool {
	for rec, op := range t.Obstacles(key, owner) {
		return write || rec.Ops[op].Exclusive()
	}
	return false
}

// HoldsExpiredField says whether another attempt may yet commit as if a field of a key had not expired.
// The hold of a pattern names no expiry, so the key's stored value tells.
func (t *Table) HoldsExpiredField(key kv.Key, stored *kv.Value, owner Owner, now int64) bool {
	for rec, op := range t.Obstacles(key, owner) {
		if rec.Ops[op].Outdated(now) || rec.Link == PatternHold && stored.FieldTimes().Due(now) {
			return true
		}
	}
	return false
}

// TimeFor returns the log time that decides for an attempt what has expired of a key: that of its
// hold, or else now.
func (t *Table) TimeFor(key kv.Key, owner Owner, now int64) int64 {
	for rec := range t.Holders(key) {
		if rec.IsHold() && rec.Owner == owner {
			now = min(now, rec.Time)
		}
	}
	return now
}

// HeldSince is TimeFor for all attempts.
func (t *Table) HeldSince(key kv.Key, now int64) int64 {
	for rec := range t.Holders(key) {
		if rec.IsHold() {
			now = min(now, rec.Time)
		}
	}
	return now
}

// Obstacles is Holders without the holds of an attempt.
func (t *Table) Obstacles(key kv.Key, owner Owner) iter.Seq2[*Record, int] {
	return func(yield func(*Record, int) bool) {
		for rec, op := range t.Holders(key) {
			if (!rec.IsHold() || rec.Owner != owner) && !yield(rec, op) {
				return
			}
		}
	}
}

// Holders returns the intents that lock a key, each with the index of its op on the key. Holds come last.
func (t *Table) Holders(key kv.Key) iter.Seq2[*Record, int] {
	return func(yield func(*Record, int) bool) {
		if t.Empty() {
			return
		}
		more := true
		t.locks.AscendGreaterOrEqual(lock{key: key}, func(l lock) bool {
			more = l.key != key || yield(l.rec, l.op)
			return more && l.key == key
		})
		if more && t.patterns > 0 {
			t.patternHolders(key, yield)
		}
	}
}

// All returns the records, by shard and ID.
func (t *Table) All() []*Record { return t.between(0, shard.MaxShards-1) }

// Wide returns the intents over several shards.
func (t *Table) Wide() []*Record { return t.wide }

// OfShard returns the records that cover a shard.
func (t *Table) OfShard(s shard.ID) []*Record {
	list := t.between(s, s)
	for _, rec := range t.wide {
		if rec.Shard != s && rec.Covers(s) {
			list = append(list, rec)
		}
	}
	return list
}

func (t *Table) between(first, last shard.ID) (list []*Record) {
	if t.Empty() {
		return nil
	}
	t.records.AscendGreaterOrEqual(&Record{Step: Step{Shard: first}}, func(rec *Record) bool {
		if rec.Shard > last {
			return false
		}
		list = append(list, rec)
		return true
	})
	return list
}

// Intents returns the records of participants, which leaves out holds.
func (t *Table) Intents() []*Record {
	return slices.DeleteFunc(t.All(), func(rec *Record) bool { return !rec.IsIntent() })
}

// Decisions returns the records of committed transactions that may still have intents.
func (t *Table) Decisions() []*Record {
	return slices.DeleteFunc(t.All(), func(rec *Record) bool { return rec.Kind != Commit })
}
