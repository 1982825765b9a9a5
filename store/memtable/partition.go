package memtable

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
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

// partition holds the newest version of each of its rows. Table.mu guards it.
type partition struct {
	rows   []*rowVersion // in order of arrival
	sorted Sorted        // the first so many of them
}

// firstPartition returns the least partition in [from, to), or the greatest; nil if there is none.
func (t *Table) firstPartition(from, to Partition, reverse bool) (id Partition, p *partition) {
	t.readLock()
	defer t.mu.RUnlock()
	take := func(found Partition) bool {
		if from <= found && found < to {
			id = found
			p = t.partitions[found]
		}
		return false
	}
	if reverse {
		t.ordered.DescendLessOrEqual(to-1, take)
	} else {
		t.ordered.AscendGreaterOrEqual(from, take)
	}
	return id, p
}

// sort adds the rows that have arrived since the last scan to the partition's tree.
// It works in steps, so that the writer and point reads never wait long.
func (t *Table) sort(p *partition) {
	const step = 256
	tree := &p.sorted
	t.mu.RLock()
	done, all := tree.len(), len(p.rows)
	t.mu.RUnlock()
	for done < all {
		t.mu.Lock()
		if tree.len() == 0 {
			t.bytes += treeOverhead
		}
		done = min(tree.len()+step, len(p.rows))
		for _, v := range p.rows[tree.len():done] {
			tree.set(v)
			t.bytes += sortedOverhead
		}
		t.mu.Unlock()
	}
}

// collect appends the writes of a partition that index sees, unordered.
func (t *Table) collect(list []Write, p *partition, index uint64) []Write {
	t.mu.RLock()
	defer t.mu.RUnlock()
	list = slices.Grow(list, len(p.rows))
	for _, newest := range p.rows {
		if v := newest.at(index); v != nil {
			list = append(list, v.Write)
		}
	}
	return list
}

// allPartitions returns the partitions in order.
func (t *Table) allPartitions() []*partition {
	t.readLock()
	defer t.mu.RUnlock()
	list := make([]*partition, 0, len(t.partitions))
	t.ordered.Ascend(func(id Partition) bool {
		list = append(list, t.partitions[id])
		return true
	})
	return list
}

// All yields the newest write of every row up to index, in order. It sorts one
// partition at a time, which is cheaper than filling its tree and leaves the rows cached.
func (t *Table) All(index uint64) iter.Seq[Write] {
	return func(yield func(Write) bool) {
		var list []Write
		var order []sortKey
		for _, p := range t.allPartitions() {
			list = t.collect(list[:0], p, index)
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
