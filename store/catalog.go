package store

import (
	"encoding/binary"
	"sort"
	"sync"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// fenceBlocks is how many blocks of a table share a fence. Fences take 24 bytes of the heap for
// each 64 KiB of tables: 4 MiB for 10 GiB.
const fenceBlocks = 16

// catalog is what a lookup needs to know of all tables, packed closely. A lookup costs what it
// misses in the processor's cache, and Badger keeps each of these things on another page.
type catalog struct {
	updating sync.Mutex // one update at a time, so that no older list follows a newer one

	mu      sync.RWMutex // held by a lookup: the tables stay mapped
	shelves []shelf      // by level
	err     error        // instead of them
}

// shelf is the tables of a level, in its order.
type shelf struct {
	cards []card
	ends  fences // of the last row of each
}

// card stands for a table.
type card struct {
	maxVersion uint64
	filter     y.Filter // aliases the table's mapping
	starts     fences   // of the first row of every fenceBlocks-th block
	blocks     blocks
}

// fence is the first bytes of a row, filled up with zeros, as numbers. Rows with different
// fences are in the order of those.
type fence [3]uint64

func fenceOf(row []byte) fence {
	var b [24]byte
	copy(b[:], row)
	return fence{binary.BigEndian.Uint64(b[:]), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])}
}

func (f *fence) less(g *fence) bool {
	return f[0] < g[0] || f[0] == g[0] && (f[1] < g[1] || f[1] == g[1] && f[2] < g[2])
}

// fences ascend.
type fences []fence

// equal returns the range of those that equal f: all before it are less, all behind greater.
func (l fences) equal(f *fence) (from, to int) {
	from = sort.Search(len(l), func(i int) bool { return !l[i].less(f) })
	if from == len(l) || l[from] != *f {
		return from, from
	}
	return from, sort.Search(len(l), func(i int) bool { return f.less(&l[i]) })
}

// newCard reads the index of a table.
func newCard(t *table.Table) card {
	c := card{maxVersion: t.MaxVersion(), filter: fetchIndex(t).BloomFilterBytes(), blocks: blocksOf(t)}
	c.starts = make(fences, (c.blocks.count+fenceBlocks-1)/fenceBlocks)
	for i := range c.starts {
		at := c.blocks.place(i * fenceBlocks)
		c.starts[i] = fenceOf(y.ParseKey(at.KeyBytes()))
	}
	return c
}

// blockFor returns the last block that does not begin above a key, or else the first. f is the
// fence of its row.
func (c *card) blockFor(key []byte, f *fence) int {
	from, to := c.starts.equal(f)
	from, to = max(from-1, 0)*fenceBlocks, min(max(to, 1)*fenceBlocks, c.blocks.count)
	if to-from > 1 {
		prefetch(c.blocks.places(from, to-1))
	}
	return c.blocks.find(key, from, to)
}

// cardFor returns, of a level whose tables do not overlap, the first table that does not end
// below a key; none if all do.
func (s *shelf) cardFor(key []byte, f *fence) []card {
	from, to := s.ends.equal(f)
	from += sort.Search(to-from, func(i int) bool { return y.CompareKeys(s.cards[from+i].blocks.table.Biggest(), key) >= 0 })
	return s.cards[from:min(from+1, len(s.cards))]
}

// updateCatalog shows lookups the tables that the levels have now. It follows each change of
// those, and comes before a table that they had is unmapped. After an error the database
// has failed, and lookups read no table any more.
func (db *database) updateCatalog() error {
	c := &db.catalog
	c.updating.Lock()
	defer c.updating.Unlock()
	known := map[*table.Table]card{}
	for _, s := range c.shelves {
		for _, card := range s.cards {
			known[card.blocks.table] = card
		}
	}
	shelves := make([]shelf, len(db.levels))
	err := db.guard(func() error {
		for n, l := range db.levels { // downwards, as merges move rows
			shelves[n] = newShelf(l.list(), known)
		}
		return nil
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shelves, c.err = shelves, err
	return err
}

// newShelf makes the cards that are not known.
func newShelf(tables []*table.Table, known map[*table.Table]card) shelf {
	s := shelf{cards: make([]card, len(tables)), ends: make(fences, len(tables))}
	for i, t := range tables {
		c, ok := known[t]
		if !ok {
			c = newCard(t)
		}
		s.cards[i], s.ends[i] = c, fenceOf(y.ParseKey(t.Biggest()))
	}
	return s
}
