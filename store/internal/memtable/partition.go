package memtable

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"strings"
)

// partitionBytes is the shortest prefix that most scans name.
const partitionBytes = 3

// Partition is the first bytes of a row, padded with zeros, as a number.
// Partitions sort like their rows.
type Partition uint32

// PartitionOf returns the partition of a row, or the first one of a prefix.
func PartitionOf[T string | []byte](row T) (p Partition) {
	for i := range partitionBytes {
		if p <<= 8; i < len(row) {
			p |= Partition(row[i])
		}
	}
	return p
}

// Prefix returns the bytes that p stands for.
func (p Partition) Prefix() []byte {
	return binary.BigEndian.AppendUint32(nil, uint32(p))[4-partitionBytes:]
}

// bounds selects the rows with a prefix, from a row on, as an index sees them.
type bounds struct {
	prefix, from string
	index        uint64
}

func (b bounds) contain(row string) bool { return strings.HasPrefix(row, b.prefix) && row >= b.from }

// partitionsIn returns the partitions that may have rows within b, ascending.
func (t *Table) partitionsIn(b bounds) (list []Partition) {
	t.readLock()
	defer t.mu.RUnlock()
	first, least := PartitionOf(b.prefix), PartitionOf(b.from)
	if len(b.prefix) >= partitionBytes {
		if t.partitions[first] != nil && first >= least {
			list = []Partition{first}
		}
		return list
	}
	shift := 8 * (partitionBytes - len(b.prefix))
	for p := range t.partitions {
		if p>>shift == first>>shift && p >= least {
			list = append(list, p)
		}
	}
	slices.Sort(list)
	return list
}

// collect appends the writes of a partition that are within b, unordered.
func (t *Table) collect(list []Write, p Partition, b bounds) []Write {
	t.readLock()
	defer t.mu.RUnlock()
	list = slices.Grow(list, len(t.partitions[p])) // most scans want all of it
	for _, newest := range t.partitions[p] {
		if v := newest.at(b.index); v != nil && b.contain(v.Key()) {
			list = append(list, v.Write)
		}
	}
	return list
}

// All yields the newest write of every row up to index, in order. It sorts one
// partition at a time, so that the rows are still cached when they are used.
func (t *Table) All(index uint64) iter.Seq[Write] {
	return func(yield func(Write) bool) {
		var list []Write
		var order []sortKey
		for _, p := range t.partitionsIn(bounds{}) {
			list = t.collect(list[:0], p, bounds{index: index})
			order = sortedKeys(order[:0], list)
			for _, k := range order {
				if !yield(list[k.at]) {
					return
				}
			}
		}
	}
}

// sortKey is an abbreviated key, as in PostgreSQL: it decides most comparisons
// without a look at the row.
type sortKey struct {
	head uint64 // the first bytes after the prefix that all rows share
	at   int
}

// sortedKeys fills the empty slice order with the keys of list, ascending.
func sortedKeys(order []sortKey, list []Write) []sortKey {
	if len(list) == 0 {
		return order
	}
	shared := list[0].Row
	for _, w := range list {
		for !bytes.HasPrefix(w.Row, shared) {
			shared = shared[:len(shared)-1]
		}
	}
	for i, w := range list {
		var head [8]byte
		copy(head[:], w.Row[len(shared):])
		order = append(order, sortKey{binary.BigEndian.Uint64(head[:]), i})
	}
	slices.SortFunc(order, func(a, b sortKey) int {
		if a.head != b.head {
			return cmp.Compare(a.head, b.head)
		}
		return bytes.Compare(list[a.at].Row, list[b.at].Row)
	})
	return order
}
