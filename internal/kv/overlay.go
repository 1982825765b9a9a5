package kv

import (
	"bytes"
	"math"

	"github.com/google/btree"

	"shardkv/internal/logtime"
)

// unstoredID is the ID of a collection that exists in an Overlay only.
const unstoredID = math.MaxUint64

// Overlay is a View with writes on top that are not stored yet.
type Overlay struct {
	base  View
	keys  map[Key]*pending
	order []*pending // by first write
	size  int
}

// NewOverlay returns an Overlay without writes. A nil base has no keys.
func NewOverlay(base View) *Overlay { return &Overlay{base: base, keys: map[Key]*pending{}} }

// Apply adds writes that were computed on the Overlay. It keeps their slices.
func (o *Overlay) Apply(writes []Write) {
	for _, w := range writes {
		p := o.keys[Key{w.DB, string(w.Key)}]
		if p == nil {
			p = &pending{db: w.DB, Key: w.Key, stored: w.Value, origin: w.Origin}
			o.keys[Key{w.DB, string(w.Key)}] = p
			o.order = append(o.order, p)
		} else {
			o.size -= p.size()
		}
		if w.Origin != p.origin {
			p.origin = 0
		}
		if w.Value.ID == 0 {
			p.DropElements()
			p.source = w.Source
		}
		p.Value, p.deleted, p.events = w.Value, w.Delete, appendEvents(p.events, w.Events...)
		if p.Type != String {
			p.Revision++
		}
		for _, e := range w.Elements {
			p.change(e)
		}
		o.size += p.size()
	}
}

// Writes returns one Write for each changed key, in the order of their first change.
func (o *Overlay) Writes() []Write {
	writes := make([]Write, len(o.order))
	for i, p := range o.order {
		writes[i] = p.write()
	}
	return writes
}

// Size returns the sum of the sizes of Writes.
func (o *Overlay) Size() int { return o.size }

// Get implements View.
func (o *Overlay) Get(db uint8, key []byte) (Value, bool) {
	p := o.keys[Key{db, string(key)}]
	switch {
	case p == nil && o.base != nil:
		return o.base.Get(db, key)
	case p == nil || p.deleted:
		return Value{}, false
	}
	v := p.Value
	if v.Type != String && v.ID == 0 {
		v.ID = unstoredID
	}
	return v, true
}

// Element implements View.
func (o *Overlay) Element(db uint8, key []byte, header Value, sub []byte) ([]byte, bool) {
	if p := o.keys[Key{db, string(key)}]; p != nil {
		return p.element(o.base, sub)
	}
	return o.base.Element(db, key, header, sub)
}

// Elements implements View.
func (o *Overlay) Elements(db uint8, key []byte, header Value, r Range, fn func(sub, value []byte) bool) {
	if p := o.keys[Key{db, string(key)}]; p != nil {
		p.elements(o.base, r, fn)
		return
	}
	o.base.Elements(db, key, header, r, fn)
}

// Now implements Clock.
func (o *Overlay) Now(db uint8, key []byte) int64 {
	if c, ok := o.base.(Clock); ok {
		return c.Now(db, key)
	}
	return 0
}

// Offset implements Converter.
func (o *Overlay) Offset() logtime.Offset { return OffsetOf(o.base) }

// treeDegree gives the nodes of a B-tree 15 to 31 items.
const treeDegree = 16

// pending is a key with changes on top of a View.
type pending struct {
	Value
	db      uint8
	Key     []byte
	deleted bool
	stored  Value   // has the ID and Revision in the View; ID 0 = none of its elements count
	source  *Source // in the place of stored
	changes any     // see treeOf; nil until the first change
	changed int     // bytes in changes
	events  []Event
	origin  uint64
}

// treeOf returns the changes. Were this type in a field or a method, Go would compile it again in each importer.
func treeOf(p *pending) *btree.BTreeG[*Element] { return p.changes.(*btree.BTreeG[*Element]) }

func (p *pending) size() int {
	return Write{Key: p.Key, Value: p.Value, Events: p.events, Origin: p.origin}.Size() + p.changed
}

// DropElements discards all rows and keeps the header.
func (p *pending) DropElements() { p.stored, p.source, p.changes, p.changed = Value{}, nil, nil, 0 }

func (p *pending) change(e Element) {
	if p.changes == nil {
		bySub := func(a, b *Element) bool { return bytes.Compare(a.Sub, b.Sub) < 0 }
		p.changes = btree.NewWithFreeListG(treeDegree, bySub, btree.NewFreeListG[*Element](0))
	}
	var old *Element
	var had bool
	if e.Delete && p.stored.ID == 0 && p.source == nil {
		old, had = treeOf(p).Delete(&e)
	} else {
		old, had = treeOf(p).ReplaceOrInsert(&e)
		p.changed += e.size()
	}
	if had {
		p.changed -= old.size()
	}
}

func (p *pending) write() Write {
	if p.deleted {
		return Write{DB: p.db, Key: p.Key, Delete: true, Events: p.events, Origin: p.origin}
	}
	w := Write{DB: p.db, Key: p.Key, Value: p.Value, Source: p.source, Events: p.events, Origin: p.origin}
	w.Value.ID = p.stored.ID
	w.Value.Packed = p.stored.Packed
	if w.Value.ID != 0 {
		w.Value.Revision = p.stored.Revision
	}
	if p.changes != nil {
		w.Elements = make([]Element, 0, treeOf(p).Len())
		treeOf(p).Ascend(func(e *Element) bool {
			w.Elements = append(w.Elements, *e)
			return true
		})
	}
	return w
}

func (p *pending) element(base View, sub []byte) ([]byte, bool) {
	if p.changes != nil {
		if e, ok := treeOf(p).Get(&Element{Sub: sub}); ok {
			return e.Value, !e.Delete
		}
	}
	if base, from := p.beneath(base); from.Header.ID != 0 {
		return base.Element(from.DB, from.Key, from.Header, sub)
	}
	return nil, false
}

// elements merges the changes into a scan of base. fn may change the row that it is
// given, and rows that the scan has passed or will not reach.
func (p *pending) elements(base View, r Range, fn func(sub, value []byte) bool) {
	if p.changes != nil {
		p.merge(base, r, fn)
	} else if base, from := p.beneath(base); from.Header.ID != 0 {
		base.Elements(from.DB, from.Key, from.Header, r, fn)
	}
}

func (p *pending) merge(base View, r Range, fn func(sub, value []byte) bool) {
	next, more := p.first(r), true
	emit := func() {
		more = next.Delete || fn(next.Sub, next.Value)
		next = p.first(r.After(next.Sub))
	}
	if base, from := p.beneath(base); from.Header.ID != 0 {
		base.Elements(from.DB, from.Key, from.Header, r, func(sub, value []byte) bool {
			for more && next.Sub != nil {
				order := bytes.Compare(next.Sub, sub)
				if order != 0 && (order > 0) != r.Reverse {
					break
				}
				if emit(); order == 0 {
					return more
				}
			}
			more = more && fn(sub, value)
			return more
		})
	}
	for more && next.Sub != nil {
		emit()
	}
}

// first returns the change that a scan meets first; its Sub is nil if there is none.
func (p *pending) first(r Range) Element {
	var found *Element
	take := func(e *Element) bool {
		if r.Reverse && len(r.To) > 0 && bytes.Equal(e.Sub, r.To) {
			return true // a descent includes its pivot
		}
		found = e
		return false
	}
	switch {
	case p.changes == nil:
	case !r.Reverse:
		treeOf(p).AscendGreaterOrEqual(&Element{Sub: r.From}, take)
	case len(r.To) == 0:
		treeOf(p).Descend(take)
	default:
		treeOf(p).DescendLessOrEqual(&Element{Sub: r.To}, take)
	}
	if found == nil || !r.Contains(found.Sub) {
		return Element{}
	}
	return *found
}
