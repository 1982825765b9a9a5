package sstable

import (
	"bytes"

	"github.com/dgraph-io/badger/v4/y"

	"shardkv/store/memtable"
)

// filteredPrefix is how many bytes of each row a prefix filter has. The rows of one collection share them.
const filteredPrefix = 17

// Prefixes builds the prefix filter of a level 0 table. Those tables all overlap, so that the scan
// of a small collection would otherwise read a block of each.
type Prefixes struct {
	last   []byte
	hashes []uint32
}

// Add must be called for every row of the table.
func (p *Prefixes) Add(row []byte) {
	if len(row) < filteredPrefix || bytes.Equal(row[:filteredPrefix], p.last) {
		return
	}
	p.last = append(p.last[:0], row[:filteredPrefix]...)
	p.hashes = append(p.hashes, y.Hash(p.last))
}

// Attach gives a table the filter, which it keeps in memory until it leaves level 0.
func (p *Prefixes) Attach(t *Table) { t.prefixes.Store(new(y.NewFilter(p.hashes, bloomBits))) }

// MayOverlap is false if the table's prefix filter shows that it has no row within some bounds.
func (t *Table) MayOverlap(b memtable.Bounds) bool {
	filter := t.prefixes.Load()
	if filter == nil || min(len(b.Lo), len(b.Hi)) < filteredPrefix || b.Lo[:filteredPrefix] != b.Hi[:filteredPrefix] {
		return true
	}
	return filter.MayContain(y.Hash([]byte(b.Lo[:filteredPrefix])))
}
