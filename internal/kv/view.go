package kv

import (
	"bytes"
	"encoding/binary"
	"slices"

	"shardkv/internal/logtime"
	"shardkv/internal/wire"
)

// Limits of an element row, below those of the store.
const (
	MaxSub     = 1 << 10   // bytes of its subkey
	MaxElement = 1_040_000 // bytes of its value
)

// Key names a key of a database.
type Key struct {
	DB   uint8
	Name string
}

// View is what Exec reads through. It returns expired keys too, which Exec judges.
type View interface {
	Get(db uint8, key []byte) (Value, bool)
	// Element returns one row of the collection whose header Get returned.
	Element(db uint8, key []byte, header Value, sub []byte) ([]byte, bool)
	// Elements calls fn for its rows in a range until fn returns false. The slices
	// are valid during the call only. fn may read through the View.
	Elements(db uint8, key []byte, header Value, r Range, fn func(sub, value []byte) bool)
}

// Clock is implemented by a View over several shards, whose log times differ.
type Clock interface {
	// Now returns the log time of a key's shard, or 0 for the time given to Exec.
	Now(db uint8, key []byte) int64
}

// Converter is implemented by a View whose log time may be ahead of the clocks. Stored times
// are log times. The absolute times in arguments, replies and items are those of the clocks.
type Converter interface {
	Offset() logtime.Offset
}

// OffsetOf returns what converts the absolute times of a View.
func OffsetOf(v View) logtime.Offset {
	if c, ok := v.(Converter); ok {
		return c.Offset()
	}
	return logtime.Offset{}
}

// Range selects element rows by their subkeys. The zero value selects all.
type Range struct {
	From    []byte // the lower bound, included
	To      []byte // the upper bound, excluded; empty = none
	Reverse bool   // from the upper bound down
	Hint    int    // about how many rows the caller will take; 0 = unknown
}

// Contains says whether a subkey lies within the bounds.
func (r Range) Contains(sub []byte) bool {
	return bytes.Compare(sub, r.From) >= 0 && (len(r.To) == 0 || bytes.Compare(sub, r.To) < 0)
}

// After returns the part of the range that a scan reaches after a subkey.
func (r Range) After(sub []byte) Range {
	if r.Reverse {
		r.To = bytes.Clone(sub)
	} else {
		r.From = append(sub[:len(sub):len(sub)], 0)
	}
	return r
}

// Write is the change of one key. Writes are applied in order. All but a Write
// of a collection with an ID drop the elements that the key had.
type Write struct {
	DB       uint8
	Key      []byte
	Value    Value
	Delete   bool
	Upkeep   bool    // no client can see a change; it is not encoded
	NoTouch  bool    // of its command; it is not encoded
	Source   *Source // of a new collection, whose Elements change the rows of that; it is not encoded
	Elements []Element
	Events   []Event // in order; the list may be shared
	Origin   uint64  // of the commands that made it, if they all have the same
}

// Element is the change of one row of a collection. Sub is never empty.
type Element struct {
	Sub, Value []byte
	Delete     bool
	Freed      int32 // with Delete: the bytes of the row's subkey and value, or 0 if unknown; it is not encoded
}

func (e Element) size() int { return len(e.Sub) + len(e.Value) + 6 }

// Size returns the bytes that Append adds, or a few more.
func (w Write) Size() int {
	n := len(w.Key) + w.Value.Size() + 13
	if w.Origin != 0 {
		n += 8
	}
	if len(w.Events) > 0 {
		n += 3 + len(w.Events)
	}
	for _, e := range w.Elements {
		n += e.size()
	}
	return n
}

// Bits in the encoding of Write.Delete, since cluster version 3.
const (
	withEvents = 2
	withOrigin = 4
)

// Append appends the encoding of w.
func (w Write) Append(b []byte) []byte {
	b = wire.AppendBool(wire.AppendBytes(append(b, w.DB), w.Key), w.Delete)
	flags := len(b) - 1
	if w.Origin != 0 {
		b[flags] |= withOrigin
		b = binary.BigEndian.AppendUint64(b, w.Origin)
	}
	if len(w.Events) > 0 {
		b[flags] |= withEvents
		b = binary.AppendUvarint(b, uint64(len(w.Events)))
		for _, e := range w.Events {
			b = append(b, byte(e))
		}
	}
	b = wire.AppendBytes(b, w.Value.Append(make([]byte, 0, w.Value.Size())))
	b = binary.AppendUvarint(b, uint64(len(w.Elements)))
	for _, e := range w.Elements {
		b = wire.AppendBool(wire.AppendBytes(wire.AppendBytes(b, e.Sub), e.Value), e.Delete)
	}
	return b
}

// ReadWrite reads what Append wrote, and fails on what cannot be stored. The
// result aliases the input.
func ReadWrite(r *wire.Reader) Write {
	w, flags := Write{DB: r.Byte(), Key: r.Bytes()}, r.Int(withOrigin|withEvents|1)
	if flags&withOrigin != 0 {
		w.Origin = readOrigin(r)
	}
	if w.Delete = flags&1 != 0; flags&withEvents != 0 {
		w.Events = readEvents(r)
	}
	var err error
	if w.Value, err = ReadValue(r.Bytes()); err != nil {
		r.Fail("write: %v", err)
	}
	if w.Value.Packed != nil {
		r.Fail("write with packed rows")
	}
	if len(w.Key) > MaxKey || len(w.Value.Data) > MaxValue {
		r.Fail("write of %d and %d bytes in database %d", len(w.Key), len(w.Value.Data), w.DB)
	}
	n := r.Count(4)
	for w.Elements = slices.Grow(w.Elements, n); n > 0 && r.Err() == nil; n-- {
		e := Element{Sub: r.Bytes(), Value: r.Bytes(), Delete: r.Bool()}
		if len(e.Sub) == 0 || len(e.Sub) > MaxSub || len(e.Value) > MaxElement {
			r.Fail("element of %d and %d bytes", len(e.Sub), len(e.Value))
		}
		w.Elements = append(w.Elements, e)
	}
	return w
}
