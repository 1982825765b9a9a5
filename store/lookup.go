package store

import (
	"bytes"
	"fmt"
	"slices"
	"sort"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// usualKey is how many bytes of a key a lookup has room for without allocating.
const usualKey = 128

// search is that for one row in Badger's tables. Badger's own (Txn.Get) reads a
// block of every table that has a version of the row, allocates some twenty times, and
// takes a damaged block for one without the row. This one relies on badgerOptions: no
// compression, no encryption, every value in its table.
type search struct {
	key     []byte // the row with the index that it is read at, as tables have it
	hash    uint32 // of the row, for bloom filters
	version uint64 // of the newest write found so far; 0 = none
	value   []byte // of that write, a copy
	exists  bool   // that write is no deletion
}

// lookup returns what the tables have of a row at an index. A damaged block fails the
// database.
func (db *database) lookup(row []byte, index uint64) (value []byte, ok bool, err error) {
	s := search{key: appendKey(make([]byte, 0, usualKey), row, index), hash: y.Hash(row)}
	for n, l := range db.levels { // downwards, as merges move rows
		if err := s.inLevel(l, n == 0); err != nil {
			db.fail(err)
			return nil, false, db.fault()
		}
	}
	return s.value, s.exists, nil
}

// inLevel searches the tables of a level, the newest first if they overlap.
func (s *search) inLevel(l *level, overlap bool) error {
	l.RLock() // keeps them mapped
	defer l.RUnlock()
	tables := l.tables
	if !overlap {
		i := sort.Search(len(tables), func(i int) bool { return y.CompareKeys(tables[i].Biggest(), s.key) >= 0 })
		tables = tables[i:min(i+1, len(tables))]
	}
	for _, t := range slices.Backward(tables) {
		// The first hit need not be the newest: a replay writes older versions again.
		if t.MaxVersion() <= s.version || t.DoesNotHave(s.hash) {
			continue
		}
		if err := s.inTable(t); err != nil {
			return fmt.Errorf("%w: %s: %w", ErrDamaged, t.Filename(), err)
		}
	}
	return nil
}

// inTable looks at the first entry of a table that is not below the key. It is in the last
// block that begins no later, or else begins the next one.
func (s *search) inTable(t *table.Table) error {
	var at fb.BlockOffset
	index := fetchIndex(t)
	blocks := index.OffsetsLength()
	next := sort.Search(blocks, func(i int) bool {
		index.Offsets(&at, i)
		return y.CompareKeys(at.KeyBytes(), s.key) > 0
	})
	for i := max(next-1, 0); i < min(next+1, blocks); i++ {
		index.Offsets(&at, i)
		b, err := openBlock(t.Data[at.Offset():][:at.Len()])
		if err != nil {
			return fmt.Errorf("block %d: %w", i, err)
		}
		if s.inBlock(b) {
			break
		}
	}
	return nil
}

// inBlock looks at the first entry of a block that is not below the key; false if there
// is none.
func (s *search) inBlock(b block) bool {
	room := make([]byte, 0, usualKey)
	i := sort.Search(b.len(), func(i int) bool {
		key, _ := b.entry(i, room)
		return y.CompareKeys(key, s.key) >= 0
	})
	if i == b.len() {
		return false
	}
	if key, value := b.entry(i, room); y.SameKey(key, s.key) && y.ParseTs(key) > s.version {
		var v y.ValueStruct
		v.Decode(value)
		s.version, s.value, s.exists = y.ParseTs(key), bytes.Clone(v.Value), v.Meta&bitDelete == 0
	}
	return true
}
