package dict

import (
	"bytes"

	"shardkv/internal/kv"
	"shardkv/internal/kv/rank"
)

// Check is the kv.Check of hashes and sets.
func Check(c *kv.Collection, rows kv.Rows) bool {
	var unmatched uint64
	whole := checkFields(c, Dict{c}.withoutValueRows(rows, &unmatched))
	return whole && unmatched == 0
}

func checkFields(c *kv.Collection, rows kv.Rows) bool {
	if c.HasFieldTimes() {
		return checkTimed(Dict{c}, rows)
	}
	checker := Checker{Dict: Dict{c}}
	for sub := range rows {
		checker.Row(sub)
	}
	return checker.Whole()
}

// checkTimed is checkFields for a hash with timed fields. It compares those with the time index by sums
// of hashes, which saves a lookup for each.
func checkTimed(d Dict, rows kv.Rows) bool {
	fields := Checker{Dict: d}
	var times kv.FieldTimes
	var inFields, inIndex uint64
	for sub, value := range rows {
		switch sub[0] {
		case rank.NodeRow:
		case timedRow:
			inFields += kv.Hash48(timeSub(sub, RowExpiry(&d.Value, sub, value)))
			fields.Row(append([]byte{entryRow}, sub[1:]...))
		case timeRow:
			if d.TooShort(sub, timeLen+nameOffset) {
				return false
			}
			inIndex += kv.Hash48(sub)
			if times.Count == 0 {
				times.First = timeOf(sub)
			}
			times.Last = timeOf(sub)
			times.Count++
		default:
			fields.Row(sub)
		}
	}
	return fields.Whole() && inFields == inIndex && times == d.FieldTimes() && (!rank.Has(d.Collection) || d.tree().Whole())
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
