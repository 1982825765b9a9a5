package sstable

import (
	"sort"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/y"
	flatbuffers "github.com/google/flatbuffers/go"

	"shardkv/store/fault"
)

// reader finds the blocks of a mapped table. It caches the way from the table
// to its block handles, which would touch four pages of memory.
type reader struct {
	table   *Table
	data    []byte
	index   flatbuffers.Table
	handles flatbuffers.UOffsetT // where index has the vector of fb.BlockOffset
	count   int

	codec      Codec
	compressed bool // enough blocks are no literals that the cache is worth asking
}

// indexOf returns the index of a table, which aliases its mapping. Without a
// value log, OnDiskSize is where the index ends.
func indexOf(t *Table) *fb.TableIndex {
	end := int(t.OnDiskSize())
	return fb.GetRootAsTableIndex(t.Data[end-t.IndexSize():end], 0)
}

func newReader(t *Table) reader {
	const offsetsField = 4 // of fb.TableIndex
	index := indexOf(t).Table()
	field := flatbuffers.UOffsetT(index.Offset(offsetsField))
	if field == 0 {
		return reader{table: t}
	}
	return reader{
		table: t, data: t.Data, index: index, handles: index.Vector(field), count: index.VectorLen(field),
		codec: t.CompressionType(), compressed: DataBytes(t) > t.Size(),
	}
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

// offset returns where the file has block i.
func (r *reader) offset(i int) int {
	h := r.handle(i)
	return int(h.Offset())
}

func (r *reader) bad(err error) error { return fault.BadFile(r.table.Filename(), err) }

// DataBytes returns about the size that a table would have without compression.
// It does not read the mapping.
func DataBytes(t *Table) int64 {
	return max(t.Size(), int64(t.UncompressedSize())+int64(t.IndexSize()))
}

// ApproximateOffset returns how many of a table's DataBytes lie before row.
func ApproximateOffset(t *Table, row []byte) int64 {
	r := newReader(t)
	return int64(r.offset(r.find(FirstKey(row), 0, r.count))) * DataBytes(t) / t.Size()
}

// From drops the leading tables of a sorted run that end below key.
func From(tables []*Table, key []byte) []*Table {
	return tables[sort.Search(len(tables), func(i int) bool { return y.CompareKeys(tables[i].Biggest(), key) >= 0 }):]
}
