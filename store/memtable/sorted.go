package memtable

import (
	"encoding/binary"

	"github.com/google/btree"
)

// treeDegree gives the nodes of a B-tree 15 to 31 items.
const treeDegree = 16

// Sorted is a B-tree of writes, one for each row. The zero value is empty.
type Sorted struct {
	tree *btree.BTreeG[sortedRow]
	base string // the start of the first row that was added; see keyOf
}

// maxBase lets one byte tell where a row differs from the base, and to which side.
const maxBase = 127

// sortedRow has its key beside the pointer, which saves each comparison a cache miss.
// The abbreviated key saves most of them another.
type sortedRow struct {
	abbreviated uint64
	key         string
	newest      *rowVersion
}

func (a sortedRow) less(b sortedRow) bool {
	if a.abbreviated != b.abbreviated {
		return a.abbreviated < b.abbreviated
	}
	return a.key < b.key
}

// keyOf abbreviates a row by offset-value coding, since the rows of a collection share a long prefix.
// The first byte says where the row differs from the base, and the others are its bytes from there on.
func (s *Sorted) keyOf(row string) sortedRow {
	same := 0
	for same < min(len(row), len(s.base)) && row[same] == s.base[same] {
		same++
	}
	var code [8]byte
	code[0] = byte(same)
	if row[same:] >= s.base[same:] {
		code[0] = ^code[0] // Above the base, a row that differs sooner is greater.
	}
	copy(code[1:], row[same:])
	return sortedRow{abbreviated: binary.BigEndian.Uint64(code[:]), key: row}
}

// Set adds or replaces the write of a row. No Iterator may be open on s.
func (s *Sorted) Set(w Write) { s.set(&rowVersion{Write: w}) }

func (s *Sorted) set(v *rowVersion) {
	if s.tree == nil {
		s.tree = btree.NewG(treeDegree, sortedRow.less)
		s.base = v.Key()[:min(len(v.Row), maxBase)]
	}
	row := s.keyOf(v.Key())
	row.newest = v
	s.tree.ReplaceOrInsert(row)
}

func (s *Sorted) len() int {
	if s.tree == nil {
		return 0
	}
	return s.tree.Len()
}

// Clone returns a copy in constant time. The two share nodes until they change.
func (s *Sorted) Clone() *Sorted {
	if s.tree == nil {
		return new(Sorted)
	}
	return &Sorted{s.tree.Clone(), s.base}
}

// walk calls fn for the rows within b, in order, until it returns false.
func (s *Sorted) walk(b Bounds, fn func(*rowVersion) bool) {
	ascend := func(row sortedRow) bool { return (b.Hi == "" || row.key < b.Hi) && fn(row.newest) }
	descend := func(row sortedRow) bool {
		return row.key == b.Hi || row.key >= b.Lo && fn(row.newest) // a descent includes its pivot
	}
	switch {
	case s.tree == nil:
	case !b.Reverse:
		s.tree.AscendGreaterOrEqual(s.keyOf(b.Lo), ascend)
	case b.Hi == "":
		s.tree.Descend(descend)
	default:
		s.tree.DescendLessOrEqual(s.keyOf(b.Hi), descend)
	}
}
