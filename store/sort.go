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

// cacheLine is how many bytes a processor fetches at once.
const cacheLine = 64

// prefetch brings the beginnings of rows and values into the processor's cache. With nothing
// between the loads it waits for many at a time, where sorting and copying would for each in turn.
// The sum, and that it is not inlined, keep the compiler from leaving the loads out.
//
//go:noinline
func prefetch(list []write) (sum byte) {
	for _, w := range list {
		sum += w.row[0]
		for i := 0; i < min(len(w.value), 4*cacheLine); i += cacheLine {
			sum += w.value[i]
		}
	}
	return sum
}
