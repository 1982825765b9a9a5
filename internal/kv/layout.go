package kv

import (
	"bytes"
	"encoding/binary"
	"slices"

	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// A collection discards any number of rows at once by noting their range in its header. Reads skip
// the range, and upkeep deletes the rows later, from the range's start. Until it has passed, a new
// row in the range is stored as a shadow row: behind shadowPrefix, with which no other subkey begins.
const shadowPrefix = 0xff

// These limits decide what an entry writes, so they are part of the log's format.
const (
	maxDiscarded = 32 // ranges
	// Fewer elements than these are removed one by one.
	discardLen   = 2048
	discardBytes = 4 << 20
)

// Layout is what a header says of the rows of a large collection, since cluster version 3.
// It is never changed in place.
type Layout struct {
	Index     []byte  // the root of its rank.Tree, if it has one
	Partial   bool    // upkeep has yet to finish that
	Discarded []Range // ascending and apart, with both bounds

	Times FieldTimes // of a hash of any size, since cluster version 4
}

// Unfinished says whether a write has left work for upkeep.
func (l *Layout) Unfinished() bool { return l != nil && (l.Partial || len(l.Discarded) > 0) }

func (l *Layout) size() int {
	if l == nil {
		return 0
	}
	n := 8 + len(l.Index)
	if l.Times.Count > 0 {
		n += 5 * binary.MaxVarintLen64
	}
	for _, r := range l.Discarded {
		n += 4 + len(r.From) + len(r.To)
	}
	return n
}

func (l *Layout) append(b []byte) []byte {
	b = binary.AppendUvarint(wire.AppendBool(wire.AppendBytes(b, l.Index), l.Partial), uint64(len(l.Discarded)))
	for _, r := range l.Discarded {
		b = wire.AppendBytes(wire.AppendBytes(b, r.From), r.To)
	}
	return b
}

func readLayout(r *wire.Reader) *Layout {
	l := &Layout{Index: r.Bytes(), Partial: r.Bool()}
	for range r.Int(maxDiscarded) {
		l.Discarded = append(l.Discarded, Range{From: r.Bytes(), To: r.Bytes()})
	}
	return l
}

// Index returns the root of the collection's rank.Tree, which is empty without one.
func (v Value) Index() []byte {
	if v.Layout == nil {
		return nil
	}
	return v.Layout.Index
}

// Ranked returns the number of rows that a rank.Tree of the collection counts.
func (v Value) Ranked() int64 {
	if v.Type == Hash {
		return v.FieldTimes().Count
	}
	return v.Len
}

func (v Value) discarded() []Range {
	if v.Layout == nil {
		return nil
	}
	return v.Layout.Discarded
}

// SetIndex replaces the root of the rank.Tree.
func (c *Collection) SetIndex(root []byte, partial bool) {
	l := c.layout()
	l.Index, l.Partial = root, partial
	c.setLayout(l)
}

func (c *Collection) setDiscarded(ranges []Range) {
	l := c.layout()
	l.Discarded = ranges
	c.setLayout(l)
}

// layout returns a copy for setLayout.
func (c *Collection) layout() Layout {
	if c.Layout == nil {
		return Layout{}
	}
	return *c.Layout
}

func (c *Collection) setLayout(l Layout) {
	c.Layout, c.dirty = &l, true
	if len(l.Index) == 0 && len(l.Discarded) == 0 && l.Times.Count == 0 {
		c.Layout = nil
	}
}

// HasDiscarded says whether discarded rows are still stored.
func (c *Collection) HasDiscarded() bool { return len(c.discarded()) > 0 }

// InDiscarded says whether a subkey lies in a discarded range.
func (c *Collection) InDiscarded(sub []byte) bool {
	return slices.ContainsFunc(c.discarded(), func(r Range) bool { return r.Contains(sub) })
}

func shadow(sub []byte) []byte { return append([]byte{shadowPrefix}, sub...) }

func shadows(r Range) Range {
	r.From, r.To = shadow(r.From), shadow(r.To)
	return r
}

// place returns the subkey under which a row is stored.
func (c *Collection) place(sub []byte) []byte {
	if c.Layout != nil && c.InDiscarded(sub) {
		return shadow(sub)
	}
	return sub
}

// stale says whether a row outside the discarded ranges belongs to a discarded one.
func (c *Collection) stale(sub, value []byte) bool {
	stale := upkeepOf[c.Type].Stale
	return stale != nil && c.HasDiscarded() && stale(c, sub, value)
}

// Clip returns the part of r within other bounds, of which an empty upper one is none.
func (r Range) Clip(from, to []byte) Range {
	if bytes.Compare(from, r.From) > 0 {
		r.From = from
	}
	if len(to) > 0 && (len(r.To) == 0 || bytes.Compare(to, r.To) < 0) {
		r.To = to
	}
	return r
}

// scanAround is Scan for a collection with discarded ranges. It takes turns between the stored
// rows outside them and the shadow rows inside.
func (c *Collection) scanAround(r Range, fn func(sub, value []byte) bool) {
	bounds := [][]byte{nil}
	for _, d := range c.discarded() {
		bounds = append(bounds, d.From, d.To)
	}
	bounds = append(bounds, []byte{shadowPrefix})
	parts, more := len(bounds)-1, true
	for n := 0; n < parts && more; n++ {
		i := n
		if r.Reverse {
			i = parts - 1 - n
		}
		part, inside := r.Clip(bounds[i], bounds[i+1]), i%2 == 1
		if inside {
			part = shadows(part)
		}
		c.scanStored(part, func(sub, value []byte) bool {
			if inside {
				sub = sub[1:]
			}
			more = c.stale(sub, value) || fn(sub, value)
			return more
		})
	}
}

// Many says whether so many elements should be discarded rather than removed one by one.
// Two ranges may then be discarded.
func (c *Collection) Many(elements int64) bool {
	many := elements > discardLen || elements > 1 && elements*(c.Bytes/max(c.Len, elements)) > discardBytes
	return many && c.Stage.Version >= version.LargeCollections && len(c.discarded())+2 <= maxDiscarded
}

// Discard removes all rows in a range with both bounds, and keeps those. The type adjusts Len.
// Bytes counts the rows until upkeep has deleted them.
func (c *Collection) Discard(r Range) {
	if bytes.Compare(r.From, r.To) >= 0 || c.Stage.Failed() {
		return
	}
	c.unshadow(r)
	var ranges []Range
	for _, d := range c.discarded() {
		if bytes.Compare(d.To, r.From) < 0 || bytes.Compare(r.To, d.From) < 0 {
			ranges = append(ranges, d)
			continue
		}
		r.From = slices.MinFunc([][]byte{r.From, d.From}, bytes.Compare)
		r.To = slices.MaxFunc([][]byte{r.To, d.To}, bytes.Compare)
	}
	at, _ := slices.BinarySearchFunc(ranges, r.From, func(d Range, from []byte) int { return bytes.Compare(d.From, from) })
	c.setDiscarded(slices.Insert(ranges, at, Range{From: r.From, To: r.To}))
}

// unshadow moves the shadow rows of a range to their own subkeys.
func (c *Collection) unshadow(r Range) {
	if !c.HasDiscarded() {
		return
	}
	c.scanStored(shadows(r), func(stored, value []byte) bool {
		sub := bytes.Clone(stored[1:])
		if old, ok := c.GetStored(sub); ok {
			c.Purge(sub, old)
		}
		c.stageRow(Element{Sub: sub, Value: bytes.Clone(value)}, 0)
		c.stageRow(Element{Sub: bytes.Clone(stored), Delete: true}, len(value))
		return true
	})
}

// Purge deletes a discarded row, and the rows that belong to it.
func (c *Collection) Purge(sub, value []byte) {
	c.Bytes -= int64(len(sub) + len(value))
	c.stageRow(Element{Sub: bytes.Clone(sub), Delete: true}, len(value))
	if purge := upkeepOf[c.Type].Purge; purge != nil {
		purge(c, sub, value)
	}
}
