package lua

import (
	"hash/maphash"
	"math"
	"reflect"
	"slices"
)

// Some patterns of keys cost the reference implementation quadratic time. A layout is abandoned
// once it has taken maxDebt steps more than stepsPerStore for each store.
const (
	stepsPerStore = 32
	maxDebt       = 1 << 22
)

// layout tracks where the reference implementation would keep the keys of a table. It has no values.
//
// The length of a table with holes depends on the size of the array there. That changes when the
// hash runs out of nodes, which depends on collisions, on deletions, and even on stores of nil.
// The table itself cannot follow those rules, because they would change the order of its keys.
type layout struct {
	nodes []node // zero or a power of two of them
	items int    // the size of the array
	used  int    // the values in the array
	free  int    // all nodes from this position on have had a key
	debt  int
}

// node is an element of a hash whose collisions are chained within it.
type node struct {
	id   uint64 // a number's bits; for a string, its hash in the low half and a fingerprint above
	next int32  // 1 + the position of the next node in the chain
	kind keyKind
	live bool // the key has a value
}

type keyKind uint8

const (
	noKey keyKind = iota
	numberKey
	stringKey
	boolKey
	pointerKey
)

// track updates the layout before a store that does more than replace one value with another.
func (t *Thread) track(tab *Table, key Value, was, live bool) {
	if tab.layout == nil && tab.staysPlain(key, live) {
		return
	}
	t.layoutOf(tab).store(t, tab, key, was, live)
}

// staysPlain reports whether the layout can still be derived after a store. That holds for most
// tables: lists without a hash, and records without array indexes or deletions.
func (tab *Table) staysPlain(key Value, live bool) bool {
	switch i := arrayIndex(key); {
	case i == 0:
		return live && len(tab.array) == 0
	case i == len(tab.array)+1:
		return live && cap(tab.entries) == 0 && !slices.Contains(tab.array, nil)
	default:
		return i <= len(tab.array)
	}
}

// layoutOf derives the layout of a table that has been plain so far.
func (t *Thread) layoutOf(tab *Table) *layout {
	if tab.layout != nil {
		return tab.layout
	}
	t.Charge(layoutSize)
	l := &layout{items: len(tab.array)}
	tab.layout = l
	for _, v := range tab.array {
		if v != nil {
			l.used++
		}
	}
	l.resize(t, tab, l.items, 1<<tab.firstHashBits>>1)
	for _, e := range tab.entries {
		l.store(t, tab, e.key, false, true)
	}
	return l
}

func (l *layout) abandoned() bool { return l.debt > maxDebt }

func (l *layout) spend(t *Thread, steps int) {
	l.debt += steps
	t.Step(steps / 4)
}

// store notes whether a key has a value. Outside the array it gets a node either way.
func (l *layout) store(t *Thread, tab *Table, key Value, was, live bool) {
	if l.abandoned() {
		return
	}
	l.debt -= stepsPerStore
	if l.inArray(arrayIndex(key)) {
		if was {
			l.used--
		}
		if live {
			l.used++
		}
		return
	}
	n := newNode(t, key, live)
	if old := l.find(t, n); old != nil {
		old.live = live
	} else if !l.insert(t, n) {
		l.rehash(t, tab, n)
		l.insert(t, n)
	}
}

func (l *layout) inArray(i int) bool { return i > 0 && i <= l.items }

func newNode(t *Thread, key Value, live bool) node {
	n := node{kind: pointerKey, live: live}
	switch key := key.(type) {
	case Number:
		n.kind = numberKey
		if key != 0 { // both zeros are one key
			n.id = math.Float64bits(float64(key))
		}
	case String:
		t.Step(len(key) / 16)
		n.kind = stringKey
		n.id = maphash.String(hashSeed, string(key))<<32 | uint64(stringHash(key))
	case Bool:
		n.kind = boolKey
		if key {
			n.id = 1
		}
	case Null:
	default: // an address, which is arbitrary in Redis too
		n.id = uint64(reflect.ValueOf(key).Pointer())
	}
	return n
}

// stringHash is that of Redis's Lua, which reads every byte.
func stringHash(s String) uint32 {
	hash := uint32(len(s))
	for i := len(s) - 1; i >= 0; i-- {
		hash ^= hash<<5 + hash>>2 + uint32(s[i])
	}
	return hash
}

func (n node) arrayIndex() int {
	if n.kind != numberKey {
		return 0
	}
	return arrayIndex(Number(math.Float64frombits(n.id)))
}

// home returns the position at which the chain of a key starts.
func (l *layout) home(n node) int {
	last := uint32(len(l.nodes) - 1)
	if n.kind == stringKey || n.kind == boolKey {
		return int(uint32(n.id) & last)
	}
	return int((uint32(n.id) + uint32(n.id>>32)) % (last | 1))
}

func (l *layout) find(t *Thread, n node) (found *node) {
	if len(l.nodes) == 0 {
		return nil
	}
	steps := 0
	for at := l.home(n); at >= 0 && found == nil; at = int(l.nodes[at].next) - 1 {
		steps++
		if l.nodes[at].id == n.id && l.nodes[at].kind == n.kind {
			found = &l.nodes[at]
		}
	}
	l.spend(t, steps)
	return found
}

// insert places a new key, and reports whether there was room.
func (l *layout) insert(t *Thread, n node) bool {
	if l.inArray(n.arrayIndex()) {
		if n.live {
			l.used++
		}
		return true
	}
	if len(l.nodes) == 0 {
		return false
	}
	home := l.home(n)
	occupant := l.nodes[home]
	n.next = occupant.next
	if !occupant.live {
		l.nodes[home] = n
		return true
	}
	for l.free > 0 && l.nodes[l.free-1].kind != noKey {
		l.free--
	}
	if l.free == 0 {
		return false
	}
	spare, previous := n, l.home(occupant)
	if previous != home { // the occupant belongs to another chain, and makes way
		previous = l.predecessor(t, previous, home)
		spare = occupant
		n.next = 0
		l.nodes[home] = n
	}
	l.nodes[l.free-1] = spare
	l.nodes[previous].next = int32(l.free)
	return true
}

// predecessor follows a chain to the node before a position.
func (l *layout) predecessor(t *Thread, at, position int) int {
	steps := 0
	for ; int(l.nodes[at].next)-1 != position; steps++ {
		at = int(l.nodes[at].next) - 1
	}
	l.spend(t, steps)
	return at
}

// rehash chooses the sizes for the keys that have values, and for one more.
func (l *layout) rehash(t *Thread, tab *Table, extra node) {
	var keys keyCounts
	keys.add(extra.arrayIndex(), 1)
	for _, n := range l.nodes {
		if n.live {
			keys.add(n.arrayIndex(), 1)
		}
	}
	if 2*l.used > powerOfTwo(l.items) { // the array cannot shrink, so only its total matters
		keys.add(l.items, l.used)
	} else {
		l.spend(t, l.items)
		for i := 1; i <= l.items; i++ {
			if tab.Item(i) != nil {
				keys.add(i, 1)
			}
		}
	}
	items, others := keys.bestArray()
	l.resize(t, tab, items, powerOfTwo(others))
}

// resize places the keys again. Their order decides which of them collide later.
func (l *layout) resize(t *Thread, tab *Table, items, fields int) {
	old := *l
	t.Charge(max(0, fields-len(old.nodes)) * nodeSize)
	l.spend(t, len(old.nodes))
	l.nodes, l.items, l.free = make([]node, fields), items, fields
	for i := items + 1; i <= old.items; i++ {
		if tab.Item(i) != nil {
			l.used--
			l.insert(t, newNode(t, Number(i), true))
		}
	}
	for _, n := range slices.Backward(old.nodes) {
		if n.live {
			l.insert(t, n)
		}
	}
}
