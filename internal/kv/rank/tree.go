// Package rank finds the position of a collection's row, and the row at a position, in
// logarithmic time.
//
// A Tree is a counted B-tree in the collection's own rows, with its root in the header. A leaf is
// only a range of subkeys and the number of rows in it. An empty leaf or node is dropped, and its
// neighbour takes over the range; others are never merged.
//
// A collection without a tree is like one large leaf. Upkeep splits small leaves off its front, so
// a tree is correct at every step, and only its last leaf can be large.
package rank

import (
	"bytes"
	"encoding/binary"
	"slices"

	"shardkv/internal/kv"
)

// NodeRow begins the subkey of a node, before its id.
const NodeRow = 'i'

// These limits decide what an entry writes, so they are part of the log's format.
const (
	// MaxLeaf is the number of rows beyond which a write splits a leaf, unless it has twice as many.
	MaxLeaf = 128
	// MaxUnindexed is the length beyond which upkeep gives a collection a tree.
	MaxUnindexed = 1024

	maxNodeBytes = 768
	minFanout    = 4 // of a node that was split, however long its bounds are
)

// Rows scans the rows that a tree counts within a range, whose bounds may be empty.
type Rows func(r kv.Range, fn func(sub, value []byte) bool)

// Tree is the index of an open collection. It keeps its changes until the command ends.
type Tree struct {
	c    *kv.Collection
	rows Rows

	root    node
	nodes   map[uint64]*node
	lastID  uint64
	partial bool // the last leaf is too large for writes to split
	changed bool
}

// Has says whether a collection has a tree.
func Has(c *kv.Collection) bool { return c.Cache != nil || len(c.Index()) > 0 }

// Of returns the tree of a collection. If there is none, it begins one over all its rows.
func Of(c *kv.Collection, rows Rows) *Tree {
	if t, ok := c.Cache.(*Tree); ok {
		return t
	}
	t := &Tree{c: c, rows: rows, nodes: map[uint64]*node{}}
	if root := c.Index(); len(root) > 0 {
		id, size := binary.Uvarint(root)
		t.lastID, t.root.data, t.partial = id, root[max(size, 0):], c.Layout.Partial
	} else {
		t.root.data, t.partial = entry{count: c.Ranked()}.append(nil), true
	}
	c.Cache = t
	return t
}

// Leaf is a range of rows, whose bounds are empty at the ends of the tree.
type Leaf struct {
	From, To      []byte
	Before, Count int64 // rows below the range, and in it

	path []step // from the root
}

// step is an entry and its place in a node.
type step struct {
	entry
	node       *node
	start, end int
}

// descend returns the last leaf that has been reached, given its lower bound and the rows before it.
func (t *Tree) descend(reached func(from []byte, before int64) bool) Leaf {
	l := Leaf{path: make([]step, 0, 4)}
	for n := &t.root; len(n.data) > 0; {
		from, count, child, end := t.fieldsAt(n.data, 0)
		start := 0
		for end < len(n.data) {
			nextFrom, nextCount, nextChild, nextEnd := t.fieldsAt(n.data, end)
			if !reached(nextFrom, l.Before+count) {
				l.To = nextFrom
				break
			}
			l.From = nextFrom
			l.Before += count
			from, count, child = nextFrom, nextCount, nextChild
			start, end = end, nextEnd
		}
		s := step{entry{from, count, child}, n, start, end}
		if l.Count, l.path = s.count, append(l.path, s); s.child == 0 {
			break
		}
		n = t.node(s.child)
		if slices.ContainsFunc(l.path, func(above step) bool { return above.node == n }) {
			t.c.Stage.Fail(kv.TextTorn)
			break
		}
	}
	return l
}

// Find returns the leaf of a subkey.
func (t *Tree) Find(sub []byte) Leaf {
	return t.descend(func(from []byte, _ int64) bool { return bytes.Compare(from, sub) <= 0 })
}

// At returns the leaf of the row with a rank.
func (t *Tree) At(rank int64) Leaf {
	return t.descend(func(_ []byte, before int64) bool { return before <= rank })
}

func (t *Tree) last() Leaf { return t.descend(func([]byte, int64) bool { return true }) }

// Narrow moves the start of a scan up to the leaf of the row with a rank, which must lie beyond
// the leaf where r starts or r at an end. It returns how many rows the scan must then skip.
func (t *Tree) Narrow(r kv.Range, rank int64) (kv.Range, int64) {
	l := t.At(rank)
	if r.Reverse {
		return r.Clip(nil, l.To), l.Before + l.Count - 1 - rank
	}
	return r.Clip(l.From, nil), rank - l.Before
}

// Count counts the rows from one subkey to before another. Empty ones stand for the ends.
// It reads no row outside that range.
func (t *Tree) Count(from, to []byte) int64 {
	first := t.Find(from)
	end := t.descend(func(bound []byte, _ int64) bool { return len(to) == 0 || bytes.Compare(bound, to) <= 0 })
	if end.Before <= first.Before {
		return t.scanCount(from, to)
	}
	n := end.Before + end.Count - first.Before
	if len(from) > 0 {
		n += t.scanCount(from, first.To) - first.Count
	}
	if len(to) > 0 {
		n += t.scanCount(end.From, to) - end.Count
	}
	return n
}

func (t *Tree) scanCount(from, to []byte) (n int64) {
	t.rows(kv.Range{From: from, To: to, Hint: MaxLeaf}, func(_, _ []byte) bool { n++; return true })
	return n
}

// Added counts a row that has been inserted.
func (t *Tree) Added(sub []byte) {
	l := t.Find(sub)
	if l.Count++; l.Count > MaxLeaf && l.Count <= 2*MaxLeaf {
		t.splitLeaf(l)
	} else {
		t.setCount(l, l.Count)
	}
}

// EndsWith says whether a row is the last, and Appended may follow.
func (t *Tree) EndsWith(sub []byte) bool {
	ends := t.last().Count <= MaxLeaf // or upkeep has yet to split that leaf
	t.rows(kv.Range{Hint: 1}.After(sub), func(_, _ []byte) bool {
		ends = false
		return false
	})
	return ends
}

// Appended counts ascending rows that have been inserted behind the last one. It reads no rows,
// and changes the tree once for each leaf.
func (t *Tree) Appended(last []byte, subs [][]byte) {
	for leaf := range slices.Chunk(subs, MaxLeaf/2) {
		l := t.last()
		before := l.Count
		l.Count += int64(len(leaf))
		if l.Count < MaxLeaf {
			t.setCount(l, l.Count)
		} else {
			t.splitAt(l, boundBetween(last, leaf[0]), before)
		}
		last = leaf[len(leaf)-1]
	}
}

// Removed counts a row out.
func (t *Tree) Removed(sub []byte) {
	l := t.Find(sub)
	t.setCount(l, l.Count-1)
}

// RemovedRun counts n rows out, from a rank on, without reading them.
func (t *Tree) RemovedRun(rank, n int64) {
	for n > 0 && !t.c.Stage.Failed() {
		l := t.At(rank)
		gone := max(min(n, l.Before+l.Count-rank), 1)
		t.setCount(l, l.Count-gone)
		if len(l.path) == 0 { // the tree has counted fewer rows than the header
			return
		}
		n -= gone
	}
}

// Extend splits the last leaf if it is too large, and says whether it was.
func (t *Tree) Extend() bool {
	l := t.last()
	if t.changed = true; l.Count <= MaxLeaf {
		return false
	}
	t.splitLeaf(l)
	return true
}

// SplitLast splits the last leaf at a subkey that so many of its rows are known to precede.
func (t *Tree) SplitLast(at []byte, before int64) { t.splitAt(t.last(), at, before) }

// splitLeaf splits half of MaxLeaf rows off the front of a leaf, at the shortest bound that does.
func (t *Tree) splitLeaf(l Leaf) {
	var previous, bound []byte
	seen := 0
	t.rows(kv.Range{From: l.From, To: l.To, Hint: MaxLeaf/2 + 1}, func(sub, _ []byte) bool {
		if seen++; seen <= MaxLeaf/2 {
			previous = append(previous[:0], sub...)
			return true
		}
		bound = boundBetween(previous, sub)
		return false
	})
	if bound == nil {
		t.c.Stage.Fail("ERR internal error: the index of ranks counts rows that are missing")
		return
	}
	t.splitAt(l, bound, MaxLeaf/2)
}

// boundBetween returns the shortest bound that separates two ascending subkeys.
func boundBetween(previous, sub []byte) []byte {
	same := 0
	for same < min(len(previous), len(sub)-1) && previous[same] == sub[same] {
		same++
	}
	return bytes.Clone(sub[:same+1])
}

func (t *Tree) splitAt(l Leaf, at []byte, before int64) {
	t.replace(l, entry{from: l.From, count: before}, entry{from: at, count: l.Count - before})
}

func (t *Tree) setCount(l Leaf, count int64) {
	if count > 0 {
		t.replace(l, entry{from: l.From, count: count})
	} else {
		t.replace(l)
	}
}

// replace puts entries in the place of a leaf, and brings the nodes above up to date.
func (t *Tree) replace(l Leaf, with ...entry) {
	if t.changed = true; t.c.Stage.Failed() {
		return
	} else if len(l.path) == 0 { // the command has emptied the collection
		t.root.data = encode(with)
		return
	}
	change := -l.path[len(l.path)-1].count
	for _, e := range with {
		change += e.count
	}
	var room [1]entry
	for i, s := range slices.Backward(l.path) {
		data := append(make([]byte, 0, len(s.node.data)+32), s.node.data[:s.start]...)
		for _, e := range with {
			data = e.append(data)
		}
		if s.node.data = append(data, s.node.data[s.end:]...); i == 0 {
			break
		}
		room[0] = l.path[i-1].entry
		switch room[0].count += change; {
		case len(s.node.data) == 0:
			with = nil
		case t.overfull(s.node):
			with = t.split(room[0])
		default:
			with = room[:]
		}
	}
	if t.overfull(&t.root) {
		all := t.last()
		t.root.data = encode(t.split(entry{count: all.Before + all.Count, child: t.newNode(t.root.data)}))
	}
}
