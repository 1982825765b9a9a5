package store

import (
	"encoding/binary"
	"errors"
	"os"
	"time"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/dgraph-io/ristretto/v2/z"
	flatbuffers "github.com/google/flatbuffers/go"
)

// bloomBits is how many bits a table's bloom filter has for each key. A lookup asks some ten
// tables, and with these reads one in 300 in vain.
const bloomBits = 12

// tableBuilder writes a table file as its entries come, and keeps only the index in memory.
// Badger's own builder keeps the whole table, twice at the end.
type tableBuilder struct {
	out     tableFile
	block   blockBuilder
	written uint32 // bytes of the blocks before it

	index      *flatbuffers.Builder
	blocks     []flatbuffers.UOffsetT // where index has each of them
	hashes     []uint32               // of the row of each entry
	maxVersion uint64
	stale      uint32 // bytes of stale entries
}

// newTable begins a table of about so many bytes; after is that of durable.NewWriter. Either
// finish or abort must follow.
func (db *database) newTable(bytes int64, after func(worked time.Duration) error) *tableBuilder {
	return &tableBuilder{out: tableFile{db: db, expect: bytes, after: after}, index: flatbuffers.NewBuilder(0)}
}

// add takes the next entry, in the order of y.CompareKeys, and keeps nothing of it. stale:
// a merge into the lowest level may leave it out.
func (b *tableBuilder) add(e entry, stale bool) error {
	if !b.block.fits(e) {
		if err := b.writeBlock(); err != nil {
			return err
		}
	}
	size := b.block.add(e)
	if stale {
		b.stale += uint32(size)
	}
	b.hashes = append(b.hashes, y.Hash(e.row()))
	b.maxVersion = max(b.maxVersion, e.version())
	return nil
}

// writeBlock ends the block at hand, which is not empty.
func (b *tableBuilder) writeBlock() error {
	first := b.index.CreateByteVector(b.block.first)
	data := b.block.finish()
	fb.BlockOffsetStart(b.index)
	fb.BlockOffsetAddOffset(b.index, b.written)
	fb.BlockOffsetAddLen(b.index, uint32(len(data)))
	fb.BlockOffsetAddKey(b.index, first)
	b.blocks = append(b.blocks, fb.BlockOffsetEnd(b.index))
	b.written += uint32(len(data))
	_, err := b.out.Write(data)
	return err
}

// finishIndex returns the index of the blocks that were written.
func (b *tableBuilder) finishIndex() []byte {
	x := b.index
	filter, blocks := x.CreateByteVector(y.NewFilter(b.hashes, bloomBits)), x.CreateVectorOfTables(b.blocks)
	fb.TableIndexStart(x)
	fb.TableIndexAddMaxVersion(x, b.maxVersion)
	fb.TableIndexAddKeyCount(x, uint32(len(b.hashes)))
	fb.TableIndexAddStaleDataSize(x, b.stale)
	fb.TableIndexAddUncompressedSize(x, b.written)
	fb.TableIndexAddOnDiskSize(x, b.written) // and the index itself, once its length is known
	fb.TableIndexAddBloomFilter(x, filter)
	fb.TableIndexAddOffsets(x, blocks)
	x.Finish(fb.TableIndexEnd(x))
	index := x.FinishedBytes()
	fb.GetRootAsTableIndex(index, 0).MutateOnDiskSize(b.written + uint32(len(index)))
	return index
}

// finish syncs and opens the table, which has an entry at least. The directory is the
// caller's to sync. After an error there is no file.
func (b *tableBuilder) finish() (*table.Table, error) {
	mapped, err := b.complete()
	if err != nil {
		return nil, errors.Join(err, b.abort())
	}
	t, err := table.OpenTable(mapped, buildTableOptions(b.out.db.bdb))
	if err != nil {
		return nil, errors.Join(err, os.Remove(b.out.file.Name()))
	}
	return t, nil
}

// complete writes the rest of the file, syncs and maps it.
func (b *tableBuilder) complete() (*z.MmapFile, error) {
	if err := b.writeBlock(); err != nil {
		return nil, err
	}
	index := b.finishIndex()
	footer := appendSum(binary.BigEndian.AppendUint32(nil, uint32(len(index))), index)
	for _, p := range [][]byte{index, footer} {
		if _, err := b.out.Write(p); err != nil {
			return nil, err
		}
	}
	if err := b.out.sync(); err != nil {
		return nil, err
	}
	return z.OpenMmapFileUsing(b.out.file, 0, true)
}

// abort removes the file.
func (b *tableBuilder) abort() error { return b.out.remove() }
