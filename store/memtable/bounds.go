package memtable

// Bounds selects the rows from Lo up to but not including Hi, and their order.
type Bounds struct {
	Lo, Hi   string // an empty Hi is above all rows
	Reverse  bool
	Since    uint64 // an ascending scan leaves out the versions below this index
	NoValues bool   // the scan does not look at values, so tables may leave them out
}

// Prefix returns the bounds of the rows that have a prefix and are not below from.
func Prefix(prefix, from []byte) Bounds {
	b := Bounds{Lo: max(string(prefix), string(from))}
	for i := len(prefix) - 1; i >= 0 && b.Hi == ""; i-- {
		if prefix[i] != 0xff {
			b.Hi = string(append(prefix[:i:i], prefix[i]+1))
		}
	}
	return b
}

// Empty reports whether no row can be within the bounds.
func (b Bounds) Empty() bool { return b.Hi != "" && b.Lo >= b.Hi }

// Contain reports whether row is within the bounds.
func (b Bounds) Contain(row []byte) bool {
	return string(row) >= b.Lo && (b.Hi == "" || string(row) < b.Hi)
}

// Before reports whether a scan reaches row x before row y. Nil is the end of the scan.
func (b *Bounds) Before(x, y []byte) bool {
	switch {
	case x == nil || y == nil:
		return x != nil
	case b.Reverse:
		return string(x) > string(y)
	}
	return string(x) < string(y)
}
