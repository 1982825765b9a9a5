package dict

import (
	"bytes"

	"shardkv/internal/kv"
)

// Check is the kv.Check of hashes and sets.
func Check(c *kv.Collection, rows kv.Rows) bool {
	checker := Checker{Dict: Dict{c}}
	for sub := range rows {
		checker.Row(sub)
	}
	return checker.Whole()
}

// Checker compares the rows of a Dict with its header.
type Checker struct {
	Dict Dict

	entries   int64
	longNames int64 // that entries refer to, less those that are stored
	malformed bool
}

// Row takes the next row. If that is an entry, it returns the name.
func (c *Checker) Row(sub []byte) (name []byte, isEntry bool) {
	if sub[0] == longNameRow {
		c.longNames--
		return nil, false
	}
	name = c.Dict.nameOf(sub)
	if !bytes.Equal(sub, EntrySub(name)) {
		c.malformed = true
	}
	if len(name) > maxInline {
		c.longNames++
	}
	c.entries++
	return name, true
}

// Whole says whether the rows so far are exactly those that the header counts.
func (c *Checker) Whole() bool { return !c.malformed && c.longNames == 0 && c.entries == c.Dict.Len }
