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
	from, count, child, end := t.fieldsAt(n.data, at)
	return entry{from, count, child}, end
}

// fieldsAt is entryAt for a search, since results that are not in a struct stay in registers.
func (t *Tree) fieldsAt(data []byte, at int) (from []byte, count int64, child uint64, end int) {
	size, n := binary.Uvarint(data[at:])
	if n > 0 && size < uint64(len(data)-at-n) {
		at += n + int(size)
		from = data[at-int(size) : at : at]
		if rows, n := binary.Uvarint(data[at:]); n > 0 {
			if child, m := binary.Uvarint(data[at+n:]); m > 0 {
				return from, int64(rows), child, at + n + m
			}
		}
	}
	t.c.Stage.Fail(kv.TextTorn)
	return nil, 0, 0, len(data)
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

func nodeSub(id uint64) []byte { return binary.AppendUvarint(append(make([]byte, 0, 8), NodeRow), id) }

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
	ids := slices.AppendSeq(make([]uint64, 0, 8), maps.Keys(t.nodes))
	slices.Sort(ids)
	for _, id := range ids {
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
