package kv

import (
	"bytes"
	"math"
)

// Collection is an open key of a stage: a header and ordered rows, whose layout
// each type defines. The type also keeps Len. Only a stream exists with Len 0.
type Collection struct {
	pending
	Stage     *Stage
	Cache     Cache // optional
	found     bool  // the key existed before the command
	present   bool  // it was found or written, and not cleared since
	dirty     bool
	replaced  bool // see Stage.Replace
	malformed bool // see Malformed
}

// Cache holds changes to a collection, and makes them when the command ends.
type Cache interface{ Flush() }

// Exists says whether the key exists at this point of the command.
func (c *Collection) Exists() bool {
	return c.present && (c.Len > 0 || c.Type == String || c.Type == Stream)
}

// Get returns the value of a row. It stays valid.
func (c *Collection) Get(sub []byte) ([]byte, bool) {
	value, ok := c.GetStored(c.place(sub))
	if ok && c.stale(sub, value) {
		return nil, false
	}
	return value, ok
}

// GetStored is Get, but also finds a discarded row.
func (c *Collection) GetStored(sub []byte) ([]byte, bool) {
	if c.Stage.Failed() {
		return nil, false
	}
	value, ok := c.lookUp(sub)
	if len(value) == MaxElement {
		value = c.joinPieces(sub, value)
	}
	return value, ok
}

func (c *Collection) lookUp(sub []byte) ([]byte, bool) {
	value, ok := c.element(c.Stage.view, sub)
	c.Stage.lookedUp++
	c.Stage.uncheckedTo -= lookupCost
	c.CountRead(sub, value)
	return value, ok
}

// Scan calls fn for rows until it returns false or the command fails. The slices are
// valid during the call only. fn may change any row but those still ahead in the range.
func (c *Collection) Scan(r Range, fn func(sub, value []byte) bool) {
	if c.HasDiscarded() {
		c.scanAround(r, fn)
	} else {
		c.scanStored(r, fn)
	}
}

func (c *Collection) scanStored(r Range, fn func(sub, value []byte) bool) {
	if len(r.To) == 0 {
		r.To = continuationRows
	}
	if c.Stage.Failed() || bytes.Compare(r.From, r.To) >= 0 {
		return
	}
	c.elements(c.Stage.view, r, func(sub, value []byte) bool {
		if c.CountRead(sub, value); len(value) == MaxElement {
			value = c.joinPieces(sub, value)
		}
		return fn(sub, value) && !c.Stage.Failed()
	})
}

// CountRead bounds how long one command holds up the log.
func (c *Collection) CountRead(sub, value []byte) {
	s := c.Stage
	s.scanned += len(sub) + len(value) + RowOverhead
	if s.scanned >= s.uncheckedTo {
		s.checkRead()
	}
}

// checkRead applies the limits on reading, and notes how far a scan may go before it meets one.
func (s *Stage) checkRead() {
	s.uncheckedTo = math.MaxInt
	if s.logged && !s.trims {
		s.uncheckedTo = s.Limits.Scan.Bytes
		if s.scanned > s.Limits.Scan.Bytes {
			s.Fail(s.Limits.Scan.Text)
		}
	}
	if s.allowed.limits() && !s.logged {
		s.checkRoom()
		s.uncheckedTo = min(s.uncheckedTo, int(s.allowed))
	}
	if s.pager != nil {
		s.checkPage()
		s.uncheckedTo = min(s.uncheckedTo, s.pager.scanned+pageScan)
	}
	if s.most != (allowance{}) {
		s.checkAllowance()
		s.uncheckedTo = min(s.uncheckedTo, s.most.read-s.lookedUp*lookupCost)
	}
}

// Insert adds a row that does not exist. It keeps both slices.
func (c *Collection) Insert(sub, value []byte) {
	c.Bytes += int64(len(sub))
	c.Update(sub, nil, value)
}

// Update replaces the value old of a row. It keeps sub and value.
func (c *Collection) Update(sub, old, value []byte) {
	c.Bytes += int64(len(value) - len(old))
	c.stageRow(Element{Sub: c.place(sub), Value: value}, len(old))
}

// Remove deletes a row whose value is old. It keeps neither slice.
func (c *Collection) Remove(sub, old []byte) {
	c.Bytes -= int64(len(sub) + len(old))
	c.stageRow(Element{Sub: bytes.Clone(c.place(sub)), Delete: true}, len(old))
}

// stageRow changes a row whose value had oldLen bytes.
func (c *Collection) stageRow(e Element, oldLen int) {
	s := c.Stage
	s.written += len(e.Sub) + len(e.Value) + RowOverhead
	s.staged++
	switch s.checkAllowance(); {
	case s.Failed():
	case len(e.Sub) > MaxSub || len(e.Value) > s.Limits.Element.Bytes:
		s.Fail(s.Limits.Element.Text)
	case s.written > s.Limits.Write.Bytes:
		s.Fail(s.Limits.Write.Text)
	default:
		c.changePieces(e, oldLen)
		c.present, c.dirty = true, true
	}
}

// SetData replaces the type's metadata in the header.
func (c *Collection) SetData(meta []byte) { c.Data, c.present, c.dirty = meta, true, true }

// DropElements discards all rows and keeps the header.
func (c *Collection) DropElements() {
	c.pending.DropElements()
	c.Layout, c.Cache = nil, nil
}

// Clear deletes the key, whatever its size. The collection may be filled again.
func (c *Collection) Clear() {
	c.DropElements()
	c.Value, c.present, c.dirty = Value{Type: c.Type}, false, true
}

// LengthOf is the handler of LLEN and its like.
func LengthOf(t Type) func(*Stage) Reply {
	return func(s *Stage) Reply { return IntReply(s.Open(s.Args[0], t).Len) }
}
