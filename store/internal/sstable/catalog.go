package sstable

import (
	"sort"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// Catalog serves point lookups. A lookup costs its CPU cache misses, so the
// catalog packs what it needs of all tables closely. It is immutable and holds
// no references: its user keeps the tables mapped.
type Catalog []levelIndex

type levelIndex struct {
	tables []tableIndex
	ends   fences // of each table's last row
}

type tableIndex struct {
	maxVersion uint64
	filter     y.Filter // aliases the mapping
	starts     fences   // of the first row of every fenceBlocks-th block
	reader
}

// Rebuild returns the catalog of the tables of all levels, reusing what c has.
func (c Catalog) Rebuild(levels [][]*table.Table) Catalog {
	known := map[*table.Table]tableIndex{}
	for _, l := range c {
		for _, x := range l.tables {
			known[x.table] = x
		}
	}
	next := make(Catalog, len(levels))
	for n, tables := range levels {
		next[n] = levelIndex{make([]tableIndex, len(tables)), make(fences, len(tables))}
		for i, t := range tables {
			x, ok := known[t]
			if !ok {
				x = newTableIndex(t)
			}
			next[n].tables[i], next[n].ends[i] = x, fenceOf(y.ParseKey(t.Biggest()))
		}
	}
	return next
}

func newTableIndex(t *table.Table) tableIndex {
	x := tableIndex{maxVersion: t.MaxVersion(), filter: indexOf(t).BloomFilterBytes(), reader: newReader(t)}
	x.starts = make(fences, (x.count+fenceBlocks-1)/fenceBlocks)
	for i := range x.starts {
		h := x.handle(i * fenceBlocks)
		x.starts[i] = fenceOf(y.ParseKey(h.KeyBytes()))
	}
	return x
}

// Get returns a copy of the value that row has at index.
func (c Catalog) Get(row []byte, index uint64) (value []byte, ok bool, err error) {
	key, hash := AppendKey(make([]byte, 0, stackKey), row, index), y.Hash(row)
	s := lookup{fence: fenceOf(row)}
	for n := range c {
		tables := c[n].tables
		if n > 0 && len(tables) > 0 {
			tables = c[n].tableFor(key, &s.fence)
		}
		for i := len(tables) - 1; i >= 0; i-- {
			// The first hit need not be the newest: a replay writes older versions again.
			if x := &tables[i]; x.maxVersion > s.version && x.filter.MayContain(hash) {
				if err := s.search(x, key); err != nil {
					return nil, false, err
				}
			}
		}
	}
	return s.value, s.exists, nil
}

// lookup holds the newest version of a row that was found so far.
type lookup struct {
	fence   fence
	version uint64
	value   []byte
	exists  bool
}

// search considers the first entry of a table that is not below key.
func (s *lookup) search(x *tableIndex, key []byte) error {
	for n := x.blockFor(key, &s.fence); n < x.count; n++ {
		prefetch(x.raw(n))
		b, err := x.block(n)
		if err != nil {
			return err
		}
		if i := b.search(key); i < b.len() {
			e := b.entry(i, make([]byte, 0, stackKey))
			if e.unknown {
				return x.bad(errUnknownEntry)
			}
			if y.SameKey(e.Key, key) && e.Version() > s.version {
				s.version, s.value, s.exists = e.Version(), append([]byte{}, e.Value...), !e.Delete
			}
			break
		}
	}
	return nil
}

// tableFor returns the first table of a sorted level that does not end below
// key, if any. f is the fence of the key's row.
func (l *levelIndex) tableFor(key []byte, f *fence) []tableIndex {
	from, to := l.ends.equal(f)
	from += sort.Search(to-from, func(i int) bool { return y.CompareKeys(l.tables[from+i].table.Biggest(), key) >= 0 })
	return l.tables[from:min(from+1, len(l.tables))]
}

// blockFor is find over all blocks, narrowed by the fences.
func (x *tableIndex) blockFor(key []byte, f *fence) int {
	from, to := x.starts.equal(f)
	from, to = max(from-1, 0)*fenceBlocks, min(max(to, 1)*fenceBlocks, x.count)
	if to-from > 1 {
		a, b := x.handle(from), x.handle(to-1)
		prefetch(x.index.Bytes[min(a.Table().Pos, b.Table().Pos):max(a.Table().Pos, b.Table().Pos)])
	}
	return x.find(key, from, to)
}

// prefetch loads the first cache lines of p in parallel. A search or a checksum
// would wait for them one by one.
//
//go:noinline
func prefetch(p []byte) (sum byte) {
	const line, most = 64, 2 * blockBytes
	for i := 0; i < min(len(p), most); i += line {
		sum += p[i]
	}
	return sum
}
