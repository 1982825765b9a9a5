package sstable

import (
	"fmt"
	"sort"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	flatbuffers "github.com/google/flatbuffers/go"

	"shardkv/store/internal/fault"
)

// reader finds the blocks of a mapped table. It caches the way from the table
// to its block handles, which would touch four pages of memory.
type reader struct {
	table   *table.Table
	data    []byte
	index   flatbuffers.Table
	handles flatbuffers.UOffsetT // where index has the vector of fb.BlockOffset
	count   int
}

// indexOf returns the index of a table, which aliases its mapping. Without a
// value log, OnDiskSize is where the index ends.
func indexOf(t *table.Table) *fb.TableIndex {
	end := int(t.OnDiskSize())
	return fb.GetRootAsTableIndex(t.Data[end-t.IndexSize():end], 0)
}

func newReader(t *table.Table) reader {
	const offsetsField = 4 // of fb.TableIndex
	index := indexOf(t).Table()
	field := flatbuffers.UOffsetT(index.Offset(offsetsField))
	if field == 0 {
		return reader{table: t}
	}
	return reader{table: t, data: t.Data, index: index, handles: index.Vector(field), count: index.VectorLen(field)}
}

// handle returns the position and first key of block i.
func (r *reader) handle(i int) (h fb.BlockOffset) {
	h.Init(r.index.Bytes, r.index.Indirect(r.handles+flatbuffers.UOffsetT(i)*flatbuffers.SizeUOffsetT))
	return h
}

// find returns the last block in [from, to) that does not start above key, or
// else from. The first entry from key on is in that block or starts the next.
func (r *reader) find(key []byte, from, to int) int {
	return from + sort.Search(to-from-1, func(i int) bool {
		h := r.handle(from + i + 1)
		return y.CompareKeys(h.KeyBytes(), key) > 0
	})
}

// raw returns block i unchecked.
func (r *reader) raw(i int) []byte {
	h := r.handle(i)
	return r.data[h.Offset():][:h.Len()]
}

// block checks and returns block i, which aliases the mapping.
func (r *reader) block(i int) (block, error) {
	b, err := openBlock(r.raw(i))
	if err != nil {
		err = r.bad(fmt.Errorf("block %d: %w", i, err))
	}
	return b, err
}

func (r *reader) bad(err error) error { return fault.BadFile(r.table.Filename(), err) }

// ApproximateOffset returns the file offset of the block where row would be.
func ApproximateOffset(t *table.Table, row []byte) int64 {
	r := newReader(t)
	h := r.handle(r.find(FirstKey(row), 0, r.count))
	return int64(h.Offset())
}

// From drops the leading tables of a sorted run that end below key.
func From(tables []*table.Table, key []byte) []*table.Table {
	return tables[sort.Search(len(tables), func(i int) bool { return y.CompareKeys(tables[i].Biggest(), key) >= 0 }):]
}
