package kv

import (
	"bytes"
	"slices"
)

// Snapshot is a collection as one View has it.
type Snapshot struct {
	View   View
	DB     uint8
	Key    []byte
	Header Value
}

func (s Snapshot) open() *Collection { return openStored(s.View, s.DB, s.Key, s.Header) }

// Item returns what DumpRowsFrom shows under a subkey, or nil.
func (s Snapshot) Item(sub []byte) [][]byte {
	c := s.open()
	codec := itemCodecs[c.Type]
	if len(sub) == 0 {
		if codec.Header == nil {
			return nil
		}
		return codec.Header(c)
	}
	value, ok := c.Get(sub)
	if !ok {
		return nil
	}
	return codec.Dump(c, sub, value)
}

// RowScan calls fn for some rows of a collection within a range, ascending, until it returns false.
type RowScan func(r Range, fn func(sub, value []byte) bool)

// ChangedSubs calls fn for the subkeys whose items may differ between two snapshots with the same ID,
// ascending from a subkey on, until it returns false. Together the scans must show every stored row
// that was written or deleted in between, even if its value is the same.
func ChangedSubs(before, after Snapshot, written []RowScan, from []byte, fn func(sub []byte) bool) {
	var queues []*subQueue
	for _, scan := range written {
		// Continuation rows are left out, since a value's first piece is always written with them.
		rows := Range{From: from, To: []byte{shadowPrefix}}
		queues = append(queues, &subQueue{scan: scan, rest: rows}, &subQueue{scan: scan, rest: shadows(rows), strip: 1})
	}
	// Discarding a range writes none of its rows.
	for _, r := range after.Header.discarded() {
		queues = append(queues, &subQueue{scan: before.open().Scan, rest: r.Clip(from, nil)})
	}
	// Nor does the rollback of a transaction that would have discarded one.
	for _, r := range before.Header.discarded() {
		queues = append(queues, &subQueue{scan: after.open().Scan, rest: r.Clip(from, nil)})
	}
	for {
		queues = slices.DeleteFunc(queues, func(q *subQueue) bool { return !q.fill() })
		if len(queues) == 0 {
			return
		}
		least := slices.MinFunc(queues, func(a, b *subQueue) int { return bytes.Compare(a.subs[0], b.subs[0]) }).subs[0]
		if !fn(least) {
			return
		}
		for _, q := range queues {
			if bytes.Equal(q.subs[0], least) {
				q.subs = q.subs[1:]
			}
		}
	}
}

// subQueue reads the subkeys of a scan in batches, so that several scans can be merged.
type subQueue struct {
	scan  RowScan
	rest  Range
	strip int // bytes at the start of each subkey
	subs  [][]byte
	ended bool
}

// fill says whether a subkey is left.
func (q *subQueue) fill() bool {
	// The rest of a batch is read again for the next page, so large rows make it shorter.
	const batchRows, batchBytes = 256, 256 << 10
	if len(q.subs) == 0 && !q.ended {
		q.ended = true
		read := 0
		q.scan(q.rest, func(sub, value []byte) bool {
			q.subs = append(q.subs, bytes.Clone(sub[q.strip:]))
			read += len(value)
			if len(q.subs) < batchRows && read < batchBytes {
				return true
			}
			q.rest = q.rest.After(sub)
			q.ended = false
			return false
		})
	}
	return len(q.subs) > 0
}

// SharesRows says whether two headers of a key stand for element rows in the same place.
func (v Value) SharesRows(other Value) bool {
	return v.ID == other.ID && v.ID != 0 && v.ID != unstoredID && v.Packed == nil && other.Packed == nil
}
