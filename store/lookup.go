package store

import "github.com/dgraph-io/badger/v4/y"

// usualKey is how many bytes of a key a lookup has room for without allocating.
const usualKey = 128

// search is that for one row in Badger's tables. Badger's own (Txn.Get) reads a
// block of every table that has a version of the row, allocates some twenty times, and
// takes a damaged block for one without the row.
type search struct {
	hash    uint32 // of the row, for bloom filters
	fence   fence  // of the row
	version uint64 // of the newest write found so far; 0 = none
	value   []byte // of that write, a copy
	exists  bool   // that write is no deletion
}

// lookup returns what the tables have of a row at an index. Call it within guard.
func (db *database) lookup(row []byte, index uint64) (value []byte, ok bool, err error) {
	key := appendKey(make([]byte, 0, usualKey), row, index) // as a field of s it would be allocated
	s := search{hash: y.Hash(row), fence: fenceOf(row)}
	c := &db.catalog
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.err != nil {
		return nil, false, c.err
	}
	for n := range c.shelves {
		cards := c.shelves[n].cards
		if n > 0 && len(cards) > 0 {
			cards = c.shelves[n].cardFor(key, &s.fence)
		}
		if err := s.inTables(key, cards); err != nil {
			return nil, false, err
		}
	}
	return s.value, s.exists, nil
}

// inTables searches tables, the newest first, which is the last.
func (s *search) inTables(key []byte, cards []card) error {
	for i := len(cards) - 1; i >= 0; i-- {
		// The first hit need not be the newest: a replay writes older versions again.
		if c := &cards[i]; c.maxVersion > s.version && c.filter.MayContain(s.hash) {
			if err := s.inTable(key, c); err != nil {
				return err
			}
		}
	}
	return nil
}

// inTable looks at the first entry of a table that is not below the key.
func (s *search) inTable(key []byte, c *card) error {
	for n := c.blockFor(key, &s.fence); n < c.blocks.count; n++ {
		prefetch(c.blocks.bytes(n))
		b, err := c.blocks.read(n)
		if err != nil {
			return err
		}
		if i := b.search(key); i < b.len() {
			e := b.entry(i, make([]byte, 0, usualKey))
			if e.unknown {
				return badFile(c.blocks.table.Filename(), errUnknownEntry)
			}
			s.consider(key, e)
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

// prefetch has the processor load the beginning of p, all lines at once. A search or a
// checksum would wait for one after the other.
//
//go:noinline
func prefetch(p []byte) (sum byte) {
	const line, most = 64, 2 * blockBytes
	for i := 0; i < min(len(p), most); i += line {
		sum += p[i]
	}
	return sum
}
