package dict

import (
	"bytes"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// From cluster version 8 on, a long value moves to a row of its own when its field gets an expiry.
// Later changes of that expiry leave the row as it is:
//
//	'v' hash name   value; the field's 'e' or 'm' row has valueRef in its place
const (
	valueRow        = 'v'
	maxBesideExpiry = 20 << 10

	// valueRef is no value, since sequence numbers have their shortest encoding.
	valueRef = "\x80\x00"
)

// valueSub returns the subkey of the value row for a field's 'e' or 'm' row.
func valueSub(sub []byte) []byte { return append([]byte{valueRow}, sub[1:]...) }

func (d Dict) isRef(stored []byte) bool { return string(stored) == valueRef && d.Type == kv.Hash }

// resolve returns the numbered value that a field's row holds or refers to.
func (d Dict) resolve(sub, stored []byte) []byte {
	if !d.isRef(stored) {
		return stored
	}
	value, found := d.Get(valueSub(sub))
	if !found {
		d.Stage.Fail(kv.TextTorn)
	}
	return value
}

// shorten returns what to store for an 'e' row, and moves its value to a value row if it is long.
func (d Dict) shorten(sub, row []byte) []byte {
	if len(row) <= maxBesideExpiry || d.Stage.Version < version.SeparateValues {
		return row
	}
	d.Insert(valueSub(sub), row[timeLen:])
	return append(bytes.Clone(row[:timeLen]), valueRef...)
}

// dropValueRow deletes that of a field, if it has one, and returns its length.
func (d Dict) dropValueRow(f field) int {
	if !d.isRef(f.stored()) {
		return 0
	}
	value := d.numbered(f)
	d.Remove(valueSub(f.sub), value)
	return len(value)
}

// getsValueRow is the kv.Spec.GetsSeparate of HGETEX.
func getsValueRow(s *kv.Stage) bool {
	h := openHash(s)
	if h.Bytes < maxBesideExpiry {
		return false
	}
	for _, name := range getSyntax.parse(s).fields {
		if h.isRef(h.lookUp(name).stored()) {
			return true
		}
	}
	return false
}

// withoutValueRows yields the other rows. It adds to a sum, which is 0 if each value row has one field.
func (d Dict) withoutValueRows(rows kv.Rows, sum *uint64) kv.Rows {
	return func(yield func(sub, value []byte) bool) {
		for sub, value := range rows {
			if sub[0] == valueRow {
				*sum -= kv.Hash48(sub)
				continue
			}
			if f := (field{row: value, expiry: RowExpiry(&d.Value, sub, value)}); d.isRef(f.stored()) {
				*sum += kv.Hash48(valueSub(sub))
			}
			if !yield(sub, value) {
				return
			}
		}
	}
}
