// Package permit decides whether a node may stop, so that planned stops never cost a Raft group its majority.
//
// The ctrler stores a numbered Table of the nodes that may stop. Any node can grant a permit in three steps:
//
//  1. It reads the Table from the ctrler's leader.
//  2. It then asks all nodes how they are, which gives a View.
//  3. It sends the result of Decide to the ctrler, which stores it only if no other came between.
//
// So a node that a View shows at work is either in that Table or has no permit. Requests at the same time,
// late ones and a new leader of the ctrler need no further rule.
//
// The planner gives a holder no further replica, except for a dead one. A Table and a layout each
// outdate what was made from the other's predecessor, so a grant and a move cannot miss each other.
//
// The package is pure. Times are milliseconds of the wall clock of the ctrler's leader.
package permit

import (
	"encoding/binary"
	"slices"

	"shardkv/internal/wire"
)

// Lifetime is how long a permit lasts if its node does not return.
const Lifetime = 10 * 60 * 1000

// A Table starts like every command of the ctrler's log.
const (
	commandVersion      = 1
	TagTable       byte = 40
)

// Permit lets one node stop.
type Permit struct {
	Node    string // its name, which outlasts a new disk
	Process uint64 // the ID of the process that is to stop; 0 if it did not answer
	Granted int64
}

// Left returns how long the permit still lasts. One from the far future has ended, since a clock was wrong.
func (p Permit) Left(now int64) int64 {
	if p.Granted > now+Lifetime {
		return 0
	}
	return max(p.Granted+Lifetime-now, 0)
}

// Table holds at most one permit for each node. As a command of the ctrler's log, it replaces the table before it.
type Table struct {
	Num     uint64 // of changes so far
	Layout  uint64 // the number of the layout that it was decided on
	Permits []Permit
}

// Admits says whether next was made from this table and the layout of that number.
func (t Table) Admits(next Table, layout uint64) bool {
	return next.Num == t.Num+1 && next.Layout == layout
}

func (t Table) holds(node string) bool {
	return slices.ContainsFunc(t.Permits, func(p Permit) bool { return p.Node == node })
}

// Kind names the command for errors.
func (Table) Kind() string { return "permits" }

// Append appends the command.
func (t Table) Append(b []byte) []byte { return t.AppendBody(append(b, commandVersion, TagTable)) }

// AppendBody appends the encoding that Read reads.
func (t Table) AppendBody(b []byte) []byte {
	b = wire.AppendUvarints(b, t.Num, t.Layout, uint64(len(t.Permits)))
	for _, p := range t.Permits {
		b = wire.AppendString(b, p.Node)
		b = binary.AppendUvarint(b, p.Process)
		b = binary.AppendVarint(b, p.Granted)
	}
	return b
}

// Read reads a Table behind its tag.
func Read(r *wire.Reader) Table {
	t := Table{Num: r.Uvarint(), Layout: r.Uvarint()}
	for range r.Count(3) {
		t.Permits = append(t.Permits, Permit{Node: r.String(), Process: r.Uvarint(), Granted: r.Varint()})
	}
	return t
}
