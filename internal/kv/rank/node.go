package rank

import (
	"encoding/binary"
	"maps"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// entry is a leaf, or in an upper node a child.
type entry struct {
	from  []byte // its lower bound; that of a node's first entry is ignored
	count int64  // of the rows below it
	child uint64 // id of a node; 0 for a leaf
}

func (e entry) append(b []byte) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(wire.AppendBytes(b, e.from), uint64(e.count)), e.child)
}

// node is a sequence of entries. Most commands change one count, so it stays encoded.
type node struct {
	data   []byte // replaced, never changed in place; empty = delete the node
	stored []byte // nil = new
}

// entryAt decodes the entry at an offset, and returns the offset behind it. A malformed one fails
// the command, and reads as an empty leaf that ends the node.
func (t *Tree) entryAt(n *node, at int) (e entry, end int) {
	valid := true
	number := func() uint64 {
		v, size := binary.Uvarint(n.data[at:])
		valid = valid && size > 0
		at += max(size, 0)
		return v
	}
	size := number()
	end = at + int(min(size, uint64(len(n.data)-at)))
	e.from, at = n.data[at:end:end], end
	e.count = int64(number())
	e.child = number()
	if !valid {
		t.c.Stage.Fail(kv.TextTorn)
		return entry{}, len(n.data)
	}
	return e, at
}

func (t *Tree) entries(n *node) (all []entry) {
	for at := 0; at < len(n.data); {
		var e entry
		e, at = t.entryAt(n, at)
		all = append(all, e)
	}
	return all
}

// single says whether the node has one entry at most.
func (t *Tree) single(n *node) bool {
	if len(n.data) == 0 {
		return true
	}
	_, end := t.entryAt(n, 0)
	return end == len(n.data)
}

// overfull says whether the node must be split.
func (t *Tree) overfull(n *node) bool {
	if len(n.data) <= maxNodeBytes {
		return false
	}
	entries := 0
	for at := 0; at < len(n.data) && entries < 2*minFanout; entries++ {
		_, at = t.entryAt(n, at)
	}
	return entries == 2*minFanout
}

// split moves the later half of a node's entries to a new one. It returns the parent's entries for both.
func (t *Tree) split(parent entry) []entry {
	n := t.node(parent.child)
	entries := t.entries(n)
	half := len(entries) / 2
	later := entry{from: entries[half].from, child: t.newNode(encode(entries[half:]))}
	for _, e := range entries[half:] {
		later.count += e.count
	}
	n.data, parent.count = encode(entries[:half]), parent.count-later.count
	return []entry{parent, later}
}

func encode(entries []entry) (b []byte) {
	for _, e := range entries {
		b = e.append(b)
	}
	return b
}

func nodeSub(id uint64) []byte { return binary.AppendUvarint([]byte{NodeRow}, id) }

func (t *Tree) newNode(data []byte) uint64 {
	t.lastID++
	t.nodes[t.lastID] = &node{data: data}
	return t.lastID
}

func (t *Tree) node(id uint64) *node {
	n := t.nodes[id]
	if n == nil {
		n = t.readNode(id)
		t.nodes[id] = n
	}
	return n
}

func (t *Tree) readNode(id uint64) *node {
	data, found := t.c.Get(nodeSub(id))
	if !found {
		t.c.Stage.RowsMissing()
	}
	return &node{data, data}
}

// Flush implements kv.Cache.
func (t *Tree) Flush() {
	if !t.changed {
		return
	}
	t.partial = t.partial && t.last().Count > MaxLeaf
	for len(t.root.data) > 0 && t.single(&t.root) {
		only, _ := t.entryAt(&t.root, 0)
		if t.root.data = nil; only.child != 0 {
			child := t.node(only.child)
			t.root.data, child.data = child.data, nil
		}
	}
	for _, id := range slices.Sorted(maps.Keys(t.nodes)) {
		switch n := t.nodes[id]; {
		case slices.Equal(n.data, n.stored):
		case n.stored == nil:
			t.c.Insert(nodeSub(id), n.data)
		case len(n.data) == 0:
			t.c.Remove(nodeSub(id), n.stored)
		default:
			t.c.Update(nodeSub(id), n.stored, n.data)
		}
	}
	if len(t.root.data) == 0 {
		t.c.SetIndex(nil, false)
	} else {
		t.c.SetIndex(append(binary.AppendUvarint(make([]byte, 0, 4+len(t.root.data)), t.lastID), t.root.data...), t.partial)
	}
}

var _ kv.Cache = (*Tree)(nil)
