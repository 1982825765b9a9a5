package store

import (
	"errors"
	"os"
	"testing"

	"github.com/dgraph-io/badger/v4/fb"
	flatbuffers "github.com/google/flatbuffers/go"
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

// oneTable returns a store whose rows are all in one file, and where its first block ends.
func oneTable(t *testing.T) (s *Store, path string, end int64) {
	s = open(t, t.TempDir())
	apply(t, s, 0, 400, every(3))
	spill(t, s)
	table := s.db.Load().levels[0].list()[0]
	var first fb.BlockOffset
	fetchIndex(table).Offsets(&first, 0)
	return s, table.Filename(), int64(first.Len())
}

// If this fails, rows are said not to exist, also to a group that pulls their shard, because
// the end of their block is damaged, which no checksum covers.
func TestDamagedFraming(t *testing.T) {
	for name, read := range readers {
		for back := int64(1); back <= 12; back++ {
			s, path, end := oneTable(t)
			damageFile(t, path, flip(end-back))
			v := s.View()
			read(v)
			if v.Close(); !errors.Is(v.Err(), ErrDamaged) {
				t.Errorf("%s, byte %d from the end: %v", name, back, v.Err())
			}
		}
	}
}

// If this fails, a bad sector under one replica ends the process, or has that replica deleted
// though the disk was only away for a moment. A file that is cut raises the same signal.
func TestPageThatCannotBeRead(t *testing.T) {
	for name, read := range readers {
		s, path, _ := oneTable(t)
		s.db.Load().compaction.mu.Lock() // no merge looks at the table
		if err := os.Truncate(path, 0); err != nil {
			t.Error(err)
		}
		v := s.View()
		read(v)
		v.Close()
		s.db.Load().compaction.mu.Unlock()
		if v.Err() == nil || s.Err() == nil || errors.Is(s.Err(), ErrDamaged) {
			t.Errorf("%s: the view says %v, the store %v", name, v.Err(), s.Err())
		}
	}
}

// If this fails, a scan leaves rows out because an index was damaged after Open had checked it.
func TestIndexThatLostBlocks(t *testing.T) {
	s, _, _ := oneTable(t)
	table := s.db.Load().levels[0].list()[0]
	const blocksField, lengthBytes = 4, 4 // a vector of FlatBuffers stands behind its length
	index := fetchIndex(table).Table()
	index.MutateUint32(index.Vector(flatbuffers.UOffsetT(index.Offset(blocksField)))-lengthBytes, 1)
	v := s.View()
	defer v.Close()
	if readers["scan"](v); !errors.Is(v.Err(), ErrDamaged) {
		t.Errorf("got %v, want ErrDamaged", v.Err())
	}
}
