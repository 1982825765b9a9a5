package kv

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"shardkv/internal/wire"
)

// Packed is the element rows of a small collection, which are stored in the row of its key. Each
// is a subkey and a value behind their lengths, in ascending order.
type Packed []byte

// StoredSize returns the bytes that AppendStored adds, or a few more.
func (v Value) StoredSize() int {
	if v.Packed == nil {
		return v.Size()
	}
	return 1 + binary.MaxVarintLen16 + len(v.Packed) + v.Size()
}

// AppendStored appends the row of a key: its packed rows, if it has any, and then what Append writes.
func (v Value) AppendStored(b []byte) []byte {
	if v.Packed != nil {
		b = wire.AppendBytes(append(b, packedVersion), v.Packed)
	}
	return v.Append(b)
}

// readPacked reads what follows packedVersion.
func readPacked(b []byte) (Value, error) {
	packed, header := cutBytes(b)
	if len(packed) == 0 || len(header) == 0 || header[0] == valueVersion || header[0] == packedVersion {
		return Value{}, fmt.Errorf("%w: %d bytes of packed rows, and the header %.1x", wire.ErrMalformed, len(packed), header)
	}
	v, err := ReadValue(header)
	v.Packed = packed
	return v, err
}

// cutBytes returns the bytes behind a length, and the rest. Both are nil if b is too short.
func cutBytes(b []byte) (first, rest []byte) {
	n, width := binary.Uvarint(b)
	if width <= 0 || n > uint64(len(b)-width) {
		return nil, nil
	}
	b = b[width:]
	return b[:n:n], b[n:]
}

// cut returns the first row and the others. The subkey is empty at the end. A malformed row counts
// as the end, which makes the key torn.
func (p Packed) cut() (sub, value []byte, rest Packed) {
	if len(p) > 0 && p[0] < 0x80 { // Most lengths take one byte.
		mid := 1 + int(p[0])
		if mid < len(p) && p[mid] < 0x80 && mid+int(p[mid]) < len(p) {
			end := mid + 1 + int(p[mid])
			return p[1:mid:mid], p[mid+1 : end : end], p[end:]
		}
	}
	sub, rest = cutBytes(p)
	value, rest = cutBytes(rest)
	if value == nil {
		return nil, nil, nil
	}
	return sub, value, rest
}

// from returns the rows from a subkey on.
func (p Packed) from(least []byte) Packed {
	for {
		sub, _, rest := p.cut()
		if len(sub) == 0 || bytes.Compare(sub, least) >= 0 {
			return p
		}
		p = rest
	}
}

// Get returns the value of a row.
func (p Packed) Get(sub []byte) ([]byte, bool) {
	found, value, _ := p.from(sub).cut()
	if len(found) == 0 || !bytes.Equal(found, sub) {
		return nil, false
	}
	return value, true
}

// Scan calls fn for the rows in a range until it returns false.
func (p Packed) Scan(r Range, fn func(sub, value []byte) bool) {
	starts := make([]int, 0, 64) // of the rows, for a reverse scan
	for rows := p.from(r.From); ; {
		sub, value, rest := rows.cut()
		if len(sub) == 0 || !r.Contains(sub) {
			break
		}
		if r.Reverse {
			starts = append(starts, len(p)-len(rows))
		} else if !fn(sub, value) {
			return
		}
		rows = rest
	}
	for _, start := range slices.Backward(starts) {
		if sub, value, _ := p[start:].cut(); !fn(sub, value) {
			return
		}
	}
}

// Merge returns the rows after some changes, in the memory of buffer. It returns nil if no row is
// left, if they need more than the buffer's capacity, or if the changes do not ascend.
func (p Packed) Merge(changes []Element, buffer []byte) Packed {
	merged := buffer[:0]
	for i, e := range changes {
		if i > 0 && bytes.Compare(changes[i-1].Sub, e.Sub) >= 0 || len(merged) > cap(buffer) {
			return nil
		}
		later := p.from(e.Sub)
		merged = append(merged, p[:len(p)-len(later)]...)
		p = later
		if sub, _, rest := p.cut(); bytes.Equal(sub, e.Sub) {
			p = rest
		}
		if !e.Delete {
			merged = wire.AppendBytes(wire.AppendBytes(merged, e.Sub), e.Value)
		}
	}
	if size := len(merged) + len(p); size == 0 || size > cap(buffer) {
		return nil
	}
	return append(merged, p...)
}
