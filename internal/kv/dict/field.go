package dict

import (
	"bytes"
	"encoding/binary"

	"shardkv/internal/kv"
)

// A timed field is one with an expiry. In the place of its 'm' row it has two others:
//
//	'e' hash name          expiry, value
//	't' expiry hash name   nothing; these rows are the time index
//
// So the other fields can be listed without passing expired ones, however many are still stored.
const (
	timedRow = 'e'
	timeRow  = 't'

	timeLen       = 6
	maxStoredTime = 1<<(8*timeLen) - 1
)

func appendTime(b []byte, at int64) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(b, uint16(at>>32)), uint32(at))
}

func readTime(b []byte) int64 {
	return int64(binary.BigEndian.Uint16(b))<<32 | int64(binary.BigEndian.Uint32(b[2:]))
}

// timedSub is EntrySub for a timed field.
func timedSub(name []byte) []byte {
	sub := EntrySub(name)
	sub[0] = timedRow
	return sub
}

// RowExpiry returns the expiry of the field that a row of a collection holds, or 0.
func RowExpiry(header *kv.Value, sub, value []byte) int64 {
	if !header.HasFieldTimes() || sub[0] != timedRow || len(sub) < nameOffset || len(value) < timeLen {
		return 0
	}
	return readTime(value)
}

// field is what a dict stores for a name. Only those of hashes can have an expiry.
type field struct {
	name     []byte
	sub, row []byte // sub is nil if nothing is stored
	expiry   int64  // 0 = none
	live     bool   // it is stored, and has not expired
}

// stored returns the value with its sequence number, or valueRef.
func (f field) stored() []byte {
	if f.expiry != 0 {
		return f.row[timeLen:]
	}
	return f.row
}

// numbered returns a field's value with its sequence number.
func (d Dict) numbered(f field) []byte { return d.resolve(f.sub, f.stored()) }

// keptExpiry returns the expiry for a command that changes only the value.
func (f field) keptExpiry() int64 {
	if !f.live {
		return 0
	}
	return f.expiry
}

// lookUp reads only the kinds of rows that the header counts.
func (d Dict) lookUp(name []byte) field {
	if d.HasFieldTimes() {
		sub := timedSub(name)
		if row, ok := d.Get(sub); ok {
			return d.timedField(name, sub, row)
		}
	}
	if d.untimed() != 0 {
		sub := EntrySub(name)
		if row, ok := d.Get(sub); ok {
			return field{name: name, sub: sub, row: row, live: true}
		}
	}
	return field{name: name}
}

// untimed counts the entries without an expiry.
func (d Dict) untimed() int64 { return d.Len - d.FieldTimes().Count }

// timedField decodes an 'e' row.
func (d Dict) timedField(name, sub, row []byte) field {
	expiry := RowExpiry(&d.Value, sub, row)
	if expiry == 0 {
		d.Stage.Fail(kv.TextTorn)
		return field{name: name}
	}
	return field{name: name, sub: sub, row: row, expiry: expiry, live: expiry > d.Stage.Now}
}

// set gives a field a value and an expiry, which is 0 or in the future. One that exists keeps its
// place in the order.
func (d Dict) set(old field, value []byte, expiry int64) {
	if old.live {
		d.store(old, sequence(d.numbered(old)), value, expiry)
		return
	}
	if old.sub != nil {
		d.NotifyOnce(kv.EventHExpired)
	}
	d.store(old, d.takeNumber(d.lastNumber()+1), value, expiry)
}

// setExpiry is set for a live field that keeps its value.
func (d Dict) setExpiry(f field, expiry int64) {
	if d.isRef(f.stored()) {
		d.putRow(f, append(beginRow(expiry, len(valueRef)), valueRef...), expiry)
	} else {
		d.set(f, payload(f.stored()), expiry)
	}
}

// store replaces whatever rows a field has.
func (d Dict) store(old field, seq uint64, value []byte, expiry int64) {
	d.dropValueRow(old)
	d.putRow(old, append(binary.AppendUvarint(beginRow(expiry, 5+len(value)), seq), value...), expiry)
}

// beginRow returns what precedes the value in a field's row, with room for more bytes.
func beginRow(expiry int64, more int) []byte {
	row := make([]byte, 0, timeLen+more)
	if expiry == 0 {
		return row
	}
	return appendTime(row, expiry)
}

// putRow replaces a field's 'e' or 'm' row, and keeps the time index.
func (d Dict) putRow(old field, row []byte, expiry int64) {
	if d.Stage.Failed() {
		return
	}
	subOf := EntrySub
	if expiry != 0 {
		subOf = timedSub
	}
	sub := old.sub
	sameKind := old.sub != nil && (old.expiry == 0) == (expiry == 0)
	if !sameKind {
		sub = subOf(old.name)
	}
	if expiry != 0 {
		row = d.shorten(sub, row)
	}
	switch {
	case old.sub == nil:
		d.addRow(sub, old.name, row)
	case sameKind:
		d.Update(sub, old.row, row)
	default:
		d.Remove(old.sub, old.row)
		d.Insert(sub, row)
	}
	if expiry != 0 && expiry != old.expiry {
		d.index(sub, expiry) // first, so that prolonging the latest field needs no search for the next latest
	}
	if old.expiry != 0 && expiry != old.expiry {
		d.unindex(old.sub, old.expiry)
	}
}

// remove deletes a stored field.
func (d Dict) remove(f field) {
	d.dropValueRow(f)
	d.dropRow(f.sub, f.name, f.row)
	if f.expiry != 0 {
		d.unindex(f.sub, f.expiry)
	}
}

// indexedField returns the field that a row of the time index refers to.
func (d Dict) indexedField(timeSub []byte) field {
	sub := indexedSub(timeSub)
	row, _ := d.Get(sub)
	f := d.timedField(d.nameOf(sub), sub, row)
	if !d.Stage.Failed() && !bytes.Equal(row[:timeLen], timeSub[1:1+timeLen]) {
		d.Stage.Fail(kv.TextTorn)
	}
	return f
}
