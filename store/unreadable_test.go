package store

import (
	"errors"
	"os"
	"testing"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
)

// readers read all that oneTable has written.
var readers = map[string]func(v *View){
	"get": func(v *View) {
		for row := range model(400) {
			v.Get([]byte(row))
		}
	},
	"scan": func(v *View) { v.Scan(nil, nil, func(_, _ []byte) bool { return true }) },
}

// oneTable returns a store whose rows are all in one file, and where its blocks end.
func oneTable(t *testing.T) (s *Store, path string, ends []int64) {
	s = open(t, t.TempDir())
	apply(t, s, 0, 400, every(3))
	flush(t, s)
	path = glob(t, s.db.Load().dir, "*.sst")
	data, err := os.ReadFile(path)
	check(t, err)
	opened, err := table.OpenInMemoryTable(data, 1, &table.Options{Compression: options.Snappy})
	check(t, err)
	index := fb.GetRootAsTableIndex(data[int(opened.OnDiskSize())-opened.IndexSize():], 0)
	for i := range index.OffsetsLength() {
		var h fb.BlockOffset
		index.Offsets(&h, i)
		ends = append(ends, int64(h.Offset()+h.Len()))
	}
	return s, path, ends
}

// A compaction does not take a block with an impossible checksum length for the
// end of its table.
func TestShortTable(t *testing.T) {
	t.Parallel()
	s, path, ends := oneTable(t)
	damageFile(t, path, flip(ends[2]-4))
	if err := s.db.Load().compact(t.Context()); !errors.Is(err, ErrDamaged) || !errors.Is(s.Err(), ErrDamaged) {
		t.Errorf("compaction: %v, the store: %v; want ErrDamaged", err, s.Err())
	}
}

// Damage in the block that Badger reads when it opens must not end the process.
func TestDamagedLastBlock(t *testing.T) {
	t.Parallel()
	s, path, ends := oneTable(t)
	check(t, s.Close())
	for back := range int64(24) { // the count of entries, the checksum and its length
		change := func(b []byte) []byte { b[ends[len(ends)-1]-1-back] ^= 0x80; return b }
		damageFile(t, path, change)
		if _, err := Open(s.conf); !errors.Is(err, ErrDamaged) {
			t.Errorf("byte %d from the end: %v", back, err)
		}
		damageFile(t, path, change)
	}
}

// If this fails, rows are said not to exist, also to a group that pulls their shard, because
// the end of their block is damaged, which no checksum covers.
func TestDamagedFraming(t *testing.T) {
	t.Parallel()
	for name, read := range readers {
		for back := int64(1); back <= 12; back++ {
			s, path, ends := oneTable(t)
			damageFile(t, path, flip(ends[0]-back))
			v := s.View()
			read(v)
			if v.Close(); !errors.Is(v.Err(), ErrDamaged) {
				t.Errorf("%s, byte %d from the end: %v", name, back, v.Err())
			}
		}
	}
}
