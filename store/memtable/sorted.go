package memtable

import "github.com/tidwall/btree/v2"

// Sorted is a B-tree of writes, one for each row. The zero value is empty.
type Sorted struct {
	tree btree.Map[string, *rowVersion]
}

// Set adds or replaces the write of a row. No Iterator may be open on s.
func (s *Sorted) Set(w Write) { s.tree.Set(w.Key(), &rowVersion{Write: w}) }

// Clone returns a copy in constant time. The two share nodes until they change.
func (s *Sorted) Clone() *Sorted { return &Sorted{*s.tree.Clone()} }

// walk calls fn for the rows within b, in order, until it returns false.
func (s *Sorted) walk(b Bounds, fn func(*rowVersion) bool) {
	visit := func(row string, v *rowVersion) bool {
		if b.Reverse && row == b.Hi { // Descend includes its pivot
			return true
		}
		return b.Contain(v.Row) && fn(v)
	}
	switch {
	case !b.Reverse:
		s.tree.Ascend(b.Lo)(visit)
	case b.Hi == "":
		s.tree.Backward()(visit)
	default:
		s.tree.Descend(b.Hi)(visit)
	}
}
