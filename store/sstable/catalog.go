package sstable

import (
	"sort"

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
	unique     bool     // it is known to have one version of each row
	reader
}

// Rebuild returns the catalog of the tables of all levels, reusing what c has.
func (c Catalog) Rebuild(levels [][]*Table) Catalog {
	known := c.byTable()
	next := make(Catalog, len(levels))
	for n, tables := range levels {
		next[n] = levelIndex{make([]tableIndex, len(tables)), make(fences, len(tables))}
		for i, t := range tables {
			if n > 0 {
				t.prefixes.Store(nil)
			}
			x := known[t]
			if x == nil {
				x = newTableIndex(t)
			}
			next[n].tables[i], next[n].ends[i] = *x, fenceOf(y.ParseKey(t.Biggest()))
		}
	}
	return next
}

func newTableIndex(t *Table) *tableIndex {
	adviseRandom(t)
	x := &tableIndex{maxVersion: t.MaxVersion(), filter: indexOf(t).BloomFilterBytes(), reader: newReader(t)}
	x.unique = x.codec != Plain && t.StaleDataSize() == 0 // plain tables may come from other builders
	x.starts = make(fences, (x.count+fenceBlocks-1)/fenceBlocks)
	for i := range x.starts {
		h := x.handle(i * fenceBlocks)
		x.starts[i] = fenceOf(y.ParseKey(h.KeyBytes()))
	}
	return x
}

// Evict removes from the cache the blocks of the tables that next does not have.
func (c Catalog) Evict(cache *Cache, next Catalog) {
	kept := next.byTable()
	for t, x := range c.byTable() {
		if x.compressed && kept[t] == nil {
			cache.drop(t, x.count)
		}
	}
}

func (c Catalog) byTable() map[*Table]*tableIndex {
	all := map[*Table]*tableIndex{}
	for _, l := range c {
		for i := range l.tables {
			all[l.tables[i].table] = &l.tables[i]
		}
	}
	return all
}

// Get returns a copy of the value that row has at index.
func (c Catalog) Get(cache *Cache, row []byte, index uint64) (value []byte, ok bool, err error) {
	key, hash := AppendKey(make([]byte, 0, stackKey), row, index), y.Hash(row)
	s := lookup{fence: fenceOf(row), loader: loader{cache: cache}}
	defer s.loader.release()
	for n := range c {
		tables := c.candidates(n, key, &s.fence)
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

// Prefetch starts the disk read that Get of the same row most likely waits for.
func (c Catalog) Prefetch(cache *Cache, row []byte, index uint64) {
	key, hash, f := AppendKey(make([]byte, 0, stackKey), row, index), y.Hash(row), fenceOf(row)
	for level := range c {
		tables := c.candidates(level, key, &f)
		for i := len(tables) - 1; i >= 0; i-- {
			if x := &tables[i]; x.filter.MayContain(hash) {
				first := x.blockFor(key, &f)
				last := first
				if x.startsWith(first+1, key) {
					last++
				}
				if _, cached := cache.get(blockID{x.table, last}); !cached {
					x.fetch(x.offset(first), x.offset(last)+len(x.raw(last)))
				}
				return
			}
		}
	}
}

// candidates returns the tables of a level that may have key, oldest first.
func (c Catalog) candidates(level int, key []byte, f *fence) []tableIndex {
	if level == 0 || len(c[level].tables) == 0 {
		return c[level].tables
	}
	return c[level].tableFor(key, f)
}

// lookup holds the newest version of a row that was found so far.
type lookup struct {
	loader  loader
	fence   fence
	version uint64
	value   []byte
	exists  bool
}

// search considers the first entry of a table that is not below key.
func (s *lookup) search(x *tableIndex, key []byte) error {
	for n := x.blockFor(key, &s.fence); n < x.count; n++ {
		b, err := s.loader.load(&x.reader, n, true)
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

// startsWith reports whether there is a block i that starts with the row of key.
func (x *tableIndex) startsWith(i int, key []byte) bool {
	if i >= x.count {
		return false
	}
	h := x.handle(i)
	return y.SameKey(h.KeyBytes(), key)
}

// blockFor returns the first block that may have the row of key. The fences narrow the search.
func (x *tableIndex) blockFor(key []byte, f *fence) int {
	from, to := x.starts.equal(f)
	from, to = max(from-1, 0)*fenceBlocks, min(max(to, 1)*fenceBlocks, x.count)
	if to-from > 1 && to-from <= 4*fenceBlocks { // A large collection has many blocks behind equal fences.
		a, b := x.handle(from), x.handle(to-1)
		touch(x.index.Bytes[min(a.Table().Pos, b.Table().Pos):max(a.Table().Pos, b.Table().Pos)])
	}
	n := x.find(key, from, to)
	if x.unique && x.startsWith(n+1, key) { // the usual case for large values
		return n + 1
	}
	return n
}

// touch loads the first cache lines of p in parallel. A search or a checksum
// would wait for them one by one.
//
//go:noinline
func touch(p []byte) (sum byte) {
	const line, most = 64, 2 * blockBytes
	for i := 0; i < min(len(p), most); i += line {
		sum += p[i]
	}
	return sum
}
