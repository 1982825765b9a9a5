// Package databases is the table that a shard keeps of its databases, from cluster version 3
// on: where the keys of each are stored, how many there are, and what flushes have left to delete.
// It must not know how rows are laid out.
package databases

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

const (
	format      = 1
	formatV5    = 2 // with flushes and hints, since cluster version 5
	dbBits      = 5
	generations = 1 << (8 - dbBits)
	hashBits    = 48
	maxCursor   = 32 // bytes of Table.Sweep

	// AllCounted is the Table.Counted of a shard whose counts are complete.
	AllCounted = kv.Databases << hashBits
)

// DB returns the database of a slot. A slot is the byte that precedes a key in its row: a
// generation and a database. In generation 0 it equals the database, as before cluster version 3.
func DB(slot uint8) uint8 { return slot & (1<<dbBits - 1) }

// Generations has the present generation of each database, in four bits.
type Generations uint64

// Slot returns the present slot of a database.
func (g Generations) Slot(db uint8) uint8 { return uint8(g>>(4*db))&(generations-1)<<dbBits | db }

// Live says whether a slot holds keys that exist, as opposed to flushed ones.
func (g Generations) Live(slot uint8) bool { return g.Slot(DB(slot)) == slot }

// Set is a set of databases.
type Set uint16

// All has the databases that clients can select.
const All Set = 1<<kv.Databases - 1

// Has says whether a database is in the set.
func (s Set) Has(db uint8) bool { return s>>db&1 != 0 }

// Flushed is a slot whose rows are being deleted.
type Flushed struct {
	Slot uint8
	From uint64 // the hash below which none is left
}

// Table is the state of one shard. The zero value neither counts nor was flushed.
type Table struct {
	Generations Generations
	Keys        [kv.Databases]int64 // rows below Counted, expired ones too
	Counted     uint64              // a Position
	CountUntil  int64               // log time after which a write may stop the counting; 0 = it is off
	Flushed     []Flushed           // the newest last
	Sweep       []byte              // where the search for stale hints goes on; empty if there is none
	HadHints    bool                // there has been such a search

	// A flush of these databases has met a lock. They take no new ones before a log time.
	Waiting   Set
	WaitUntil int64

	// From cluster version 5 on.
	Flushes    Flushes
	LiveHints  uint64 // that the last sweep has kept
	StaleHints uint64 // an estimate of those that writes have left since it began
}

// Position orders the keys of all databases, given their kv.Hash48.
func Position(db uint8, hash uint64) uint64 { return uint64(db)<<hashBits | hash }

// Uncounted returns the database and the hash at which counting goes on.
func (t *Table) Uncounted() (db uint8, hash uint64) {
	return uint8(t.Counted >> hashBits), t.Counted & (1<<hashBits - 1)
}

// Complete says whether Keys has all keys of a database.
func (t *Table) Complete(db uint8) bool { return t.Counted >= Position(db+1, 0) }

// Behind says whether counting is on and has keys left to reach.
func (t *Table) Behind() bool { return t.CountUntil != 0 && t.Counted != AllCounted }

// StopCounting forgets the counts.
func (t *Table) StopCounting() { t.Keys, t.Counted, t.CountUntil = [kv.Databases]int64{}, 0, 0 }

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

// FreeSlot returns the lowest slot of a database that has no rows and is not in use.
func (t *Table) FreeSlot(db uint8) (slot uint8, ok bool) {
	for g := range uint8(generations) {
		slot := g<<dbBits | db
		if !t.Generations.Live(slot) && !slices.ContainsFunc(t.Flushed, func(f Flushed) bool { return f.Slot == slot }) {
			return slot, true
		}
	}
	return 0, false
}

// Use makes a slot the present one of its database.
func (t *Table) Use(slot uint8) {
	shift := 4 * DB(slot)
	t.Generations = t.Generations&^(0xf<<shift) | Generations(slot>>dbBits)<<shift
}

// Size returns about the bytes that Append adds.
func (t *Table) Size() int { return 56 + 8*len(t.Flushed) + len(t.Sweep) + 4*len(t.Flushes.single) }

// Append appends the encoding of t.
func (t *Table) Append(b []byte) []byte {
	var used Set
	for db, n := range t.Keys {
		if n != 0 {
			used |= 1 << db
		}
	}
	if t.Flushes.Count == 0 && t.LiveHints == 0 && t.StaleHints == 0 {
		b = append(b, format)
	} else {
		b = wire.AppendUvarints(t.Flushes.append(append(b, formatV5)), t.LiveHints, t.StaleHints)
	}
	b = wire.AppendUvarints(b, uint64(t.Generations), AllCounted-t.Counted, uint64(t.CountUntil), uint64(used))
	for rest := uint16(used); rest != 0; rest &= rest - 1 {
		b = binary.AppendVarint(b, t.Keys[bits.TrailingZeros16(rest)])
	}
	b = binary.AppendUvarint(b, uint64(len(t.Flushed)))
	for _, f := range t.Flushed {
		b = binary.AppendUvarint(append(b, f.Slot), f.From)
	}
	return binary.AppendVarint(binary.AppendUvarint(wire.AppendBool(wire.AppendBytes(b, t.Sweep), t.HadHints), uint64(t.Waiting)), t.WaitUntil)
}

// Decode decodes what Append wrote. The table shares no memory with data.
func Decode(data []byte) (*Table, error) {
	r := wire.NewReader(data)
	t := new(Table)
	if len(data) > 0 && data[0] == formatV5 {
		r.Byte()
		t.Flushes, t.LiveHints, t.StaleHints = readFlushes(r), r.Uvarint(), r.Uvarint()
	} else {
		r.Version(format, "table of databases")
	}
	t.Generations, t.Counted, t.CountUntil = Generations(r.Uvarint()), AllCounted-r.Uvarint(), int64(r.Uvarint())
	for rest := uint16(r.Int(math.MaxUint16)); rest != 0; rest &= rest - 1 {
		t.Keys[bits.TrailingZeros16(rest)] = r.Varint()
	}
	for range r.Count(2) {
		f := Flushed{r.Byte(), r.Uvarint()}
		if t.Flushed = append(t.Flushed, f); t.Generations.Live(f.Slot) {
			r.Fail("slot %d is both flushed and in use", f.Slot)
		}
	}
	t.Sweep, t.HadHints, t.Waiting, t.WaitUntil = slices.Clone(r.Bytes()), r.Bool(), Set(r.Int(math.MaxUint16)), r.Varint()
	if t.Counted > AllCounted || len(t.Sweep) > maxCursor {
		r.Fail("counted up to %x, swept up to %x", t.Counted, t.Sweep)
	}
	return t, r.Close()
}
