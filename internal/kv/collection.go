package kv

import "bytes"

// collection is an open key of a stage: a header and ordered rows, whose layout
// each type defines. The type also keeps Len. Only a stream exists with Len 0.
type collection struct {
	pending
	stage   *stage
	found   bool // the key existed before the command
	present bool // it was found or written, and not cleared since
	dirty   bool
}

func (c *collection) exists() bool {
	return c.present && (c.Len > 0 || c.Type == String || c.Type == Stream)
}

// get returns the value of a row. It stays valid.
func (c *collection) get(sub []byte) ([]byte, bool) {
	if c.stage.failed() {
		return nil, false
	}
	value, ok := c.element(c.stage.view, sub)
	c.countRead(sub, value)
	return value, ok
}

// scan calls fn for rows until it returns false or the command fails. The slices are
// valid during the call only. fn may change any row but those still ahead in the range.
func (c *collection) scan(r Range, fn func(sub, value []byte) bool) {
	if c.stage.failed() || len(r.To) > 0 && bytes.Compare(r.From, r.To) >= 0 {
		return
	}
	c.elements(c.stage.view, r, func(sub, value []byte) bool {
		c.countRead(sub, value)
		return fn(sub, value) && !c.stage.failed()
	})
}

// countRead bounds how long one command holds up the log.
func (c *collection) countRead(sub, value []byte) {
	s := c.stage
	if s.scanned += len(sub) + len(value) + rowOverhead; s.logged && s.scanned > MaxScan {
		s.fail(textScanSize)
	}
}

// insert adds a row that does not exist. It keeps both slices.
func (c *collection) insert(sub, value []byte) {
	c.Bytes += int64(len(sub))
	c.update(sub, nil, value)
}

// update replaces the value old of a row. It keeps sub and value.
func (c *collection) update(sub, old, value []byte) {
	c.Bytes += int64(len(value) - len(old))
	c.stageRow(Element{Sub: sub, Value: value})
}

// remove deletes a row whose value is old. It keeps neither slice.
func (c *collection) remove(sub, old []byte) {
	c.Bytes -= int64(len(sub) + len(old))
	c.stageRow(Element{Sub: bytes.Clone(sub), Delete: true})
}

func (c *collection) stageRow(e Element) {
	s := c.stage
	switch s.written += len(e.Sub) + len(e.Value) + rowOverhead; {
	case s.failed():
	case len(e.Sub) > MaxSub || len(e.Value) > MaxElement:
		s.fail(textValueSize)
	case s.written > MaxWrite:
		s.fail(textWriteSize)
	default:
		c.change(e)
		c.present, c.dirty = true, true
	}
}

// setMeta replaces the type's metadata in the header.
func (c *collection) setMeta(meta []byte) { c.Data, c.present, c.dirty = meta, true, true }

// clear deletes the key, whatever its size. The collection may be filled again.
func (c *collection) clear() {
	c.dropElements()
	c.Value, c.present, c.dirty = Value{Type: c.Type}, false, true
}

// copyFrom makes c a copy of another key, with its expiry.
func (c *collection) copyFrom(source *collection) {
	c.clear()
	c.Type, c.Len, c.ExpireAt = source.Type, source.Len, source.ExpireAt
	c.setMeta(source.Data)
	if source.Bytes > MaxWrite {
		c.stage.fail(textWriteSize)
	}
	source.scan(Range{Hint: int(source.Len)}, func(sub, value []byte) bool {
		c.insert(bytes.Clone(sub), bytes.Clone(value))
		return true
	})
}

// lengthOf is the handler of HLEN and its like.
func lengthOf(t Type) func(*stage) Reply {
	return func(s *stage) Reply { return IntReply(s.open(s.args[0], t).Len) }
}
