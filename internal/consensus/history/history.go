// Package history tells whether two Raft logs belong to the same past.
//
// Raft assumes that no server forgets its log or its vote. Hosts that return from disk
// snapshots have forgotten both, so they commit other entries at old indexes, and may use a
// term a second time. A History lists the terms of a log, and outlasts its compaction. Each
// term has a stamp that tells it from another term of the same number.
//
// A History may have gaps. What it does not know never counts as a conflict.
//
// The package is pure.
package history

import (
	"encoding/binary"
	"slices"

	"shardkv/internal/wire"
)

// MaxTerms bounds a History, which forgets its oldest terms.
const MaxTerms = 256

// Term is a run of entries that one leader has made.
type Term struct {
	Number uint64 `json:"number"`
	First  uint64 `json:"first"` // the first entry that is known
	Last   uint64 `json:"last"`
	Stamp  int64  `json:"stamp"` // when the leader began the term, in Unix ns; 0 if that is unknown
}

// History describes a log up to its last entry. The zero value is an empty log.
type History struct {
	Terms  []Term `json:"terms"`  // oldest first
	Commit uint64 `json:"commit"` // the entries up to here are known to be committed
}

// Entry is what a History needs of a log entry.
type Entry struct {
	Index, Term uint64
	Stamp       int64 // 0 unless it is the first of its term
	Command     bool  // a client has proposed it
}

// Last returns the index of the last entry.
func (h History) Last() uint64 {
	if len(h.Terms) == 0 {
		return 0
	}
	return h.Terms[len(h.Terms)-1].Last
}

// TermAt returns the term of an entry, or 0 if it is unknown.
func (h History) TermAt(index uint64) uint64 {
	for _, t := range slices.Backward(h.Terms) {
		if t.First <= index && index <= t.Last {
			return t.Number
		}
	}
	return 0
}

// Through returns a copy without the entries after an index.
func (h History) Through(index uint64) History {
	out := History{Commit: min(h.Commit, index)}
	for _, t := range h.Terms {
		if t.First <= index {
			t.Last = min(t.Last, index)
			out.Terms = append(out.Terms, t)
		}
	}
	return out
}

// Append adds an entry, which replaces those at and after its index unless they are committed.
func (h *History) Append(e Entry) {
	if e.Index <= h.Commit {
		return
	}
	if e.Index <= h.Last() {
		*h = h.Through(e.Index - 1)
	}
	if len(h.Terms) == 0 || h.Terms[len(h.Terms)-1].Number != e.Term {
		h.Terms = append(h.Terms, Term{Number: e.Term, First: e.Index, Stamp: e.Stamp})
		h.Terms = h.Terms[max(0, len(h.Terms)-MaxTerms):]
	}
	newest := &h.Terms[len(h.Terms)-1]
	newest.Last = e.Index
	// A leader takes commands only once it has committed the start of its term. So even after
	// a power cut, a log with an acknowledged write knows which past that write belongs to.
	if e.Command {
		h.Commit = max(h.Commit, newest.First)
	}
}

// Applied notes that the machine has reached an entry. If the log lacks it, a snapshot has
// replaced the log, and the terms before it are taken from the snapshot's sender.
func (h *History) Applied(index, term uint64, sender History) {
	if h.TermAt(index) != term {
		if sender.Commit > h.Commit {
			*h = sender
		}
		*h = h.Through(min(h.Commit, index))
		h.Append(Entry{Index: index, Term: term})
	}
	h.Commit = max(h.Commit, index)
}

// Lacks says whether h is sure to lack an entry that other has committed, or has used one of
// its terms for other entries. Raft never lets such a log lead.
func (h History) Lacks(other History) bool {
	if h.Last() < other.Commit {
		return true
	}
	committed := other.Through(other.Commit).Terms
	for _, t := range h.Terms {
		if slices.ContainsFunc(committed, t.contradicts) || slices.ContainsFunc(other.Terms, t.reuses) {
			return true
		}
	}
	return false
}

// contradicts says whether no log can have both terms, since terms only rise along a log.
func (t Term) contradicts(o Term) bool {
	return t.Number < o.Number && t.Last >= o.First || o.Number < t.Number && o.Last >= t.First
}

// reuses says whether two leaders have had the same term.
func (t Term) reuses(o Term) bool {
	return t.Number == o.Number && t.Stamp != o.Stamp && t.Stamp != 0 && o.Stamp != 0
}

const formatVersion = 1

// Encode returns what Decode takes.
func (h History) Encode() []byte {
	b := wire.AppendUvarints([]byte{formatVersion}, h.Commit, uint64(len(h.Terms)))
	for _, t := range h.Terms {
		b = wire.AppendUvarints(b, t.Number, t.First, t.Last)
		b = binary.AppendVarint(b, t.Stamp)
	}
	return b
}

// Decode is the inverse of Encode.
func Decode(b []byte) (History, error) {
	r := wire.NewReader(b)
	r.Version(formatVersion, "a log's history")
	h := History{Commit: r.Uvarint()}
	for range r.Count(4) {
		h.Terms = append(h.Terms, Term{Number: r.Uvarint(), First: r.Uvarint(), Last: r.Uvarint(), Stamp: r.Varint()})
	}
	return h, r.Close()
}
