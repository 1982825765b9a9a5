package shard

import (
	"cmp"
	"iter"
	"slices"
)

// LaneTTL is how long a lane is remembered after its last batch, in
// milliseconds of log time. A batch older than that is never executed.
const LaneTTL = 10 * 60 * 1000

// Lane is a client id: one ordered stream of batches of one node process. The
// origin is drawn anew at each start, so an id is never used twice.
type Lane struct {
	Origin uint64 // random, per process start
	Num    uint32 // 0 … lanes-1 of that process
}

// Compare orders lanes by origin, then number.
func (l Lane) Compare(m Lane) int {
	return cmp.Or(cmp.Compare(l.Origin, m.Origin), cmp.Compare(l.Num, m.Num))
}

// Record is what a shard remembers of a lane: enough to answer a retry of its
// last batch without executing it again.
type Record struct {
	Seq   uint64 // number of the newest batch, from 1
	Last  int64  // log time of last use, ms: max(old Last, clock, the batch's stamp)
	Reply []byte // the encoded replies of that batch
}

// Verdict is what the dedup table says of a batch.
type Verdict uint8

const (
	Fresh     Verdict = iota // never seen: execute it
	Duplicate                // the newest batch of its lane: answer from the record
	Fenced                   // older than the newest: its origin gave it up; refuse
)

// Dedup is the dedup table of one shard. It moves with the shard. The zero
// value is an empty table.
type Dedup struct {
	// Ascending by lane. A shard has few, and each command misses the processor's cache at every
	// step to its record: a map takes four.
	lanes []laneRecord
}

type laneRecord struct {
	lane Lane
	Record
}

// find returns where a lane is, or would be.
func (d *Dedup) find(l Lane) (at int, found bool) {
	return slices.BinarySearchFunc(d.lanes, l, func(r laneRecord, l Lane) int { return r.lane.Compare(l) })
}

// Check says whether batch seq of a lane is fresh; the record is the lane's, nil
// if there is none. It may be changed in place, until any lane is put or deleted.
func (d *Dedup) Check(l Lane, seq uint64) (Verdict, *Record) {
	i, found := d.find(l)
	if !found {
		return Fresh, nil
	}
	switch rec := &d.lanes[i].Record; {
	case seq > rec.Seq:
		return Fresh, rec
	case seq == rec.Seq:
		return Duplicate, rec
	default:
		return Fenced, rec
	}
}

// Get returns the record of a lane.
func (d *Dedup) Get(l Lane) (Record, bool) {
	if i, found := d.find(l); found {
		return d.lanes[i].Record, true
	}
	return Record{}, false
}

// Put replaces the record of a lane.
func (d *Dedup) Put(l Lane, rec Record) {
	if i, found := d.find(l); found {
		d.lanes[i].Record = rec
	} else {
		d.lanes = slices.Insert(d.lanes, i, laneRecord{l, rec})
	}
}

// Delete forgets a lane.
func (d *Dedup) Delete(l Lane) {
	if i, found := d.find(l); found {
		d.lanes = slices.Delete(d.lanes, i, i+1)
	}
}

// All walks the lanes in ascending order. None is put or deleted meanwhile.
func (d *Dedup) All() iter.Seq2[Lane, Record] {
	return func(yield func(Lane, Record) bool) {
		for _, r := range d.lanes {
			if !yield(r.lane, r.Record) {
				return
			}
		}
	}
}
