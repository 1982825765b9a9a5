package lua

import (
	"hash/maphash"
	"iter"
	"math"
	"math/bits"
)

const (
	textReadOnly = "Attempt to modify a readonly table"
	smallHash    = 8  // entries that are searched without an index
	smallTable   = 64 // positions up to which Next does not remember the empty ones
)

var hashSeed = maphash.MakeSeed()

// Table is a Lua table. Keys move between its array and its hash so that a sparse table is small.
// The rules for that must not change: they decide the order of keys, on which stored data may depend.
type Table struct {
	Meta     *Table
	ReadOnly bool

	firstHashBits uint8 // the bit length of the capacity that entries began with
	mark          uint32
	array         []Value
	entries       []entry // in order of insertion; the capacity is zero or a power of two
	index         []int32 // open addressing: 1 + a position in entries
	layout        *layout // decides the length; nil while it can be derived
	empty         *bitset // positions that Next has found empty; those of entries follow the array's
}

// entry keeps its key after a deletion, so that a traversal can go on from it.
type entry struct{ key, value Value }

// NewTable returns a table with room for so many items and fields.
func (t *Thread) NewTable(items, fields int) *Table {
	fields = powerOfTwo(fields)
	t.Charge(tableSize + items*slotSize + fields*entrySize)
	tab := &Table{array: make([]Value, items), firstHashBits: uint8(bits.Len(uint(fields)))}
	tab.resetHash(fields)
	return tab
}

// NewGrownTable is NewTable for a table that Redis creates empty and then fills. That shows in
// its length once it has holes.
func (t *Thread) NewGrownTable(items, fields int) *Table {
	t.Charge(layoutSize)
	tab := t.NewTable(items, fields)
	tab.layout = new(layout)
	return tab
}

func powerOfTwo(n int) int {
	if n == 0 {
		return 0
	}
	return 1 << bits.Len(uint(n-1))
}

func (tab *Table) resetHash(capacity int) {
	if tab.entries, tab.index = make([]entry, 0, capacity), nil; capacity > smallHash {
		tab.index = make([]int32, 2*capacity)
	}
}

// arrayIndex returns a key that is a positive 32-bit integer, and otherwise 0.
func arrayIndex(key Value) int {
	if n, _ := key.(Number); n >= 1 && n <= math.MaxInt32 && Number(int(n)) == n {
		return int(n)
	}
	return 0
}

// bucket returns the element of the index that refers to key, or the free one that would.
func (tab *Table) bucket(key Value) *int32 {
	var hash uint64
	if s, ok := key.(String); ok {
		hash = maphash.String(hashSeed, string(s))
	} else {
		hash = maphash.Comparable(hashSeed, key)
	}
	for ; ; hash++ {
		if b := &tab.index[hash&uint64(len(tab.index)-1)]; *b == 0 || tab.entries[*b-1].key == key {
			return b
		}
	}
}

// find returns the position of key in entries, or -1.
func (tab *Table) find(key Value) int {
	if tab.index != nil {
		return int(*tab.bucket(key)) - 1
	}
	for i := range tab.entries {
		if tab.entries[i].key == key {
			return i
		}
	}
	return -1
}

// position returns the place of key in the array followed by the entries, or -1 if it has none yet.
func (tab *Table) position(key Value) int {
	if i := arrayIndex(key); i > 0 && i <= len(tab.array) {
		return i - 1
	}
	if i := tab.find(key); i >= 0 {
		return len(tab.array) + i
	}
	return -1
}

// slot returns where the value of a position is kept.
func (tab *Table) slot(position int) *Value {
	if position < len(tab.array) {
		return &tab.array[position]
	}
	return &tab.entries[position-len(tab.array)].value
}

// Get reads without metamethods.
func (tab *Table) Get(key Value) Value {
	if at := tab.position(key); at >= 0 {
		return *tab.slot(at)
	}
	return nil
}

// Item is Get for an integer key.
func (tab *Table) Item(i int) Value {
	if i > 0 && i <= len(tab.array) {
		return tab.array[i-1]
	}
	if len(tab.entries) == 0 {
		return nil
	}
	return tab.Get(Number(i))
}

// Define sets a field of a library: the table may be read-only, and nothing is charged.
func (tab *Table) Define(name string, value Value) { tab.put(String(name), value) }

// Writable raises an error if the program may not change the table.
func (t *Thread) Writable(tab *Table) {
	if tab.ReadOnly {
		t.raiseAt(0, textReadOnly)
	}
}

// Set writes without metamethods.
func (t *Thread) Set(tab *Table, key, value Value) {
	t.checkKey(tab, key)
	tab.set(t, key, value)
}

// SetItem is Set for an integer key.
func (t *Thread) SetItem(tab *Table, i int, value Value) {
	if i <= 0 || i > len(tab.array) || tab.ReadOnly {
		t.Set(tab, Number(i), value)
		return
	}
	if was := tab.array[i-1] != nil; !was || value == nil {
		t.track(tab, Number(i), was, value != nil)
		tab.empty.remove(i - 1)
	}
	tab.array[i-1] = value
}

func (t *Thread) checkKey(tab *Table, key Value) {
	t.Writable(tab)
	t.Scan(key)
	if key == nil {
		t.raiseAt(0, "table index is nil")
	} else if n, _ := key.(Number); math.IsNaN(float64(n)) {
		t.raiseAt(0, "table index is NaN")
	}
}

// set is a store by the program.
func (tab *Table) set(t *Thread, key, value Value) {
	at := tab.position(key)
	if was := at >= 0 && *tab.slot(at) != nil; !was || value == nil {
		t.track(tab, key, was, value != nil)
	}
	tab.putAt(t, at, key, value)
}

// put is a store that is neither charged nor tracked in the layout.
func (tab *Table) put(key, value Value) { tab.putAt(nil, tab.position(key), key, value) }

// putAt takes the position of key. It charges growth to t, unless that is nil.
func (tab *Table) putAt(t *Thread, at int, key, value Value) {
	switch {
	case at >= 0:
		*tab.slot(at) = value
		tab.empty.remove(at)
	case value == nil: // no rehash, which would upset a traversal
	case len(tab.entries) == cap(tab.entries):
		tab.rehash(t, key)
		tab.putAt(t, tab.position(key), key, value)
	default:
		if tab.entries = append(tab.entries, entry{key, value}); tab.index != nil {
			*tab.bucket(key) = int32(len(tab.entries))
		}
	}
}

// rehash makes room for a new key.
func (tab *Table) rehash(t *Thread, key Value) {
	deleted := 0
	for _, e := range tab.entries {
		if e.value == nil {
			deleted++
		}
	}
	if deleted > len(tab.entries)/4 { // enough room without a look at the array, which may be long
		tab.resize(t, len(tab.array), cap(tab.entries))
		return
	}
	keys := tab.countKeys()
	keys.add(arrayIndex(key), 1)
	items, others := keys.bestArray()
	if t != nil {
		t.Step(len(tab.array) / 8)
	}
	tab.resize(t, items, powerOfTwo(others+deleted))
}

func (tab *Table) countKeys() (keys keyCounts) {
	for i, v := range tab.array {
		if v != nil {
			keys.add(i+1, 1)
		}
	}
	for _, e := range tab.entries {
		if e.value != nil {
			keys.add(arrayIndex(e.key), 1)
		}
	}
	return keys
}

// keyCounts is a histogram of a table's keys.
type keyCounts struct {
	upTo  [32]int // the array indexes above one power of two, up to the next
	total int
}

// add counts n keys at an array index, which is 0 for any other key.
func (c *keyCounts) add(index, n int) {
	c.total += n
	if index > 0 {
		c.upTo[bits.Len(uint(index-1))] += n
	}
}

// bestArray returns the largest power of two of which more than half would be in use as an
// array, and the number of keys outside it.
func (c *keyCounts) bestArray() (size, others int) {
	others = c.total
	for power, inside := 0, 0; 1<<power < 2*c.total; power++ {
		inside += c.upTo[power]
		if 2*inside > 1<<power {
			size, others = 1<<power, c.total-inside
		}
	}
	return size, others
}

func (tab *Table) resize(t *Thread, items, fields int) {
	array, entries := tab.array, tab.entries
	if t != nil {
		t.Charge(max(0, items-len(array))*slotSize + max(0, fields-cap(entries))*entrySize)
		for _, e := range entries {
			t.Scan(e.key)
		}
	}
	if items != len(array) {
		tab.array = make([]Value, items)
		copy(tab.array, array)
		tab.empty = nil
	}
	for i := range entries {
		tab.empty.remove(items + i)
	}
	tab.resetHash(fields)
	for i := items; i < len(array); i++ {
		if array[i] != nil {
			tab.put(Number(i+1), array[i])
		}
	}
	for _, e := range entries {
		if e.value != nil {
			tab.put(e.key, e.value)
		}
	}
}

// Len is the operator #: an index whose value is not nil while that of the next one is.
func (t *Thread) Len(tab *Table) int {
	present, absent := 0, len(tab.array)
	if tab.layout != nil && !tab.layout.abandoned() {
		absent = tab.layout.items
	}
	if absent == 0 || tab.Item(absent) != nil {
		for present, absent = absent, absent+1; tab.Item(absent) != nil; {
			if present, absent = absent, 2*absent; absent > math.MaxInt32 {
				return t.firstHole(tab) - 1
			}
		}
	}
	for absent-present > 1 {
		if middle := (present + absent) / 2; tab.Item(middle) == nil {
			absent = middle
		} else {
			present = middle
		}
	}
	return present
}

func (t *Thread) firstHole(tab *Table) int {
	i := 1
	for ; tab.Item(i) != nil; i++ {
		t.Step(1)
	}
	return i
}

// Next is Lua's next. It visits the array, and then the other keys in order of insertion.
func (t *Thread) Next(tab *Table, key Value) (Value, Value) {
	from, end := 0, len(tab.array)+len(tab.entries)
	if key != nil {
		t.Scan(key)
		from = tab.position(key) + 1
		if from == 0 {
			t.raiseAt(0, "invalid key to 'next'")
		}
	}
	for at := tab.empty.skip(from); at < end; at = tab.empty.skip(at + 1) {
		t.Step(1)
		switch value := *tab.slot(at); {
		case value != nil && at < len(tab.array):
			return Number(at + 1), value
		case value != nil:
			return tab.entries[at-len(tab.array)].key, value
		case end > smallTable: // deleting the oldest keys leaves one long gap, which each call would cross
			tab.empty = tab.empty.with(at)
		}
	}
	return nil, nil
}

// Pairs yields the entries of a table in the order of Next.
func (t *Thread) Pairs(tab *Table) iter.Seq2[Value, Value] {
	return func(yield func(k, v Value) bool) {
		k, v := t.Next(tab, nil)
		for k != nil && yield(k, v) {
			k, v = t.Next(tab, k)
		}
	}
}
