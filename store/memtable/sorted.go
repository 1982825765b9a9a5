package memtable

import "github.com/google/btree"

// treeDegree gives the nodes of a B-tree 15 to 31 items.
const treeDegree = 16

// Sorted is a B-tree of writes, one for each row. The zero value is empty.
type Sorted struct {
	tree *btree.BTreeG[sortedRow]
}

// sortedRow has its key beside the pointer, which saves each comparison a cache miss.
type sortedRow struct {
	key    string
	newest *rowVersion
}

// Set adds or replaces the write of a row. No Iterator may be open on s.
func (s *Sorted) Set(w Write) { s.set(&rowVersion{Write: w}) }

func (s *Sorted) set(v *rowVersion) {
	if s.tree == nil {
		s.tree = btree.NewG(treeDegree, func(a, b sortedRow) bool { return a.key < b.key })
	}
	s.tree.ReplaceOrInsert(sortedRow{v.Key(), v})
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
	return &Sorted{s.tree.Clone()}
}

// walk calls fn for the rows within b, in order, until it returns false.
func (s *Sorted) walk(b Bounds, fn func(*rowVersion) bool) {
	visit := func(row sortedRow) bool {
		if b.Reverse && row.key == b.Hi { // a descent includes its pivot
			return true
		}
		return b.Contain(row.newest.Row) && fn(row.newest)
	}
	switch {
	case s.tree == nil:
	case !b.Reverse:
		s.tree.AscendGreaterOrEqual(sortedRow{key: b.Lo}, visit)
	case b.Hi == "":
		s.tree.Descend(visit)
	default:
		s.tree.DescendLessOrEqual(sortedRow{key: b.Hi}, visit)
	}
}
