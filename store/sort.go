package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// ranked stands for a write while a list is sorted.
type ranked struct {
	head uint64 // the bytes of its row behind those that all rows of the list share
	at   int
}

// ascending returns the places of writes in the order of their rows, in the memory of reuse.
// It seldom compares more than their heads (PostgreSQL's abbreviated keys).
func ascending(reuse []ranked, list []write) []ranked {
	order := reuse[:0]
	shared := MaxRowKey
	for _, w := range list {
		shared = min(shared, sharedBytes(list[0].row, w.row))
	}
	for i, w := range list {
		var head [8]byte
		copy(head[:], w.row[shared:])
		order = append(order, ranked{binary.BigEndian.Uint64(head[:]), i})
	}
	slices.SortFunc(order, func(a, b ranked) int {
		if a.head != b.head {
			return cmp.Compare(a.head, b.head)
		}
		return bytes.Compare(list[a.at].row, list[b.at].row)
	})
	return order
}
