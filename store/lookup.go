package store

import (
	"slices"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// usualKey is how many bytes of a key a lookup has room for without allocating.
const usualKey = 128

// search is that for one row in Badger's tables. Badger's own (Txn.Get) reads a
// block of every table that has a version of the row, allocates some twenty times, and
// takes a damaged block for one without the row.
type search struct {
	hash    uint32 // of the row, for bloom filters
	version uint64 // of the newest write found so far; 0 = none
	value   []byte // of that write, a copy
	exists  bool   // that write is no deletion
}

// lookup returns what the tables have of a row at an index. Call it within guard.
func (db *database) lookup(row []byte, index uint64) (value []byte, ok bool, err error) {
	key := appendKey(make([]byte, 0, usualKey), row, index) // as a field of s it would be allocated
	s := search{hash: y.Hash(row)}
	for n, l := range db.levels { // downwards, as merges move rows
		if err := s.inLevel(key, l, n == 0); err != nil {
			return nil, false, err
		}
	}
	return s.value, s.exists, nil
}

// inLevel searches the tables of a level, the newest first if they overlap.
func (s *search) inLevel(key []byte, l *level, overlap bool) error {
	l.RLock() // keeps them mapped
	defer l.RUnlock()
	tables := l.tables
	if !overlap {
		tables = tablesFrom(tables, key)
		tables = tables[:min(1, len(tables))]
	}
	for _, t := range slices.Backward(tables) {
		// The first hit need not be the newest: a replay writes older versions again.
		if t.MaxVersion() <= s.version || t.DoesNotHave(s.hash) {
			continue
		}
		if err := s.inTable(key, t); err != nil {
			return err
		}
	}
	return nil
}

// inTable looks at the first entry of a table that is not below the key.
func (s *search) inTable(key []byte, t *table.Table) error {
	for n := blockFor(t, key); n < blocksOf(t); n++ {
		b, err := readBlock(t, n)
		if err != nil {
			return err
		}
		if i := b.search(key); i < b.len() {
			s.consider(key, b.entry(i, make([]byte, 0, usualKey)))
			break
		}
	}
	return nil
}

// consider takes an entry if it is of the row, and the newest so far.
func (s *search) consider(key []byte, e entry) {
	if y.SameKey(e.key, key) && e.version() > s.version {
		s.version, s.value, s.exists = e.version(), append([]byte{}, e.value...), !e.delete
	}
}
