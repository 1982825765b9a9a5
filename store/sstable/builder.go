package sstable

import (
	"encoding/binary"
	"errors"
	"os"
	"time"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/y"
	flatbuffers "github.com/google/flatbuffers/go"
)

// bloomBits is the size of the bloom filter per key: one false positive in 300.
const bloomBits = 12

// Builder streams a table to its file and keeps only the index in memory.
// Badger's builder holds the whole table, and twice at the end.
type Builder struct {
	out        fileWriter
	block      blockBuilder
	compressor compressor
	written    uint32 // bytes of the finished blocks
	data       uint32 // the same before compression

	index      *flatbuffers.Builder
	blocks     []flatbuffers.UOffsetT // their handles in index
	hashes     []uint32               // of each entry's row
	maxVersion uint64
	stale      uint32 // bytes of stale entries
}

// NewBuilder starts a table of about so many bytes; throttle is passed to
// durable.NewWriter. Finish or Abort must follow.
func (d *Dir) NewBuilder(codec Codec, bytes int64, throttle func(worked time.Duration) error) *Builder {
	return &Builder{
		out:        fileWriter{dir: d, expect: bytes, throttle: throttle},
		compressor: newCompressor(codec),
		index:      flatbuffers.NewBuilder(0),
	}
}

// Size returns the uncompressed bytes of the finished blocks; 0 for a nil Builder.
func (b *Builder) Size() uint32 {
	if b == nil {
		return 0
	}
	return b.data
}

// Add copies the next entry, in key order. A stale entry is one that a later
// compaction into the bottom level may drop.
func (b *Builder) Add(e Entry, stale bool) error {
	if !b.block.fits(e, b.compressor.blockLimit()) {
		if err := b.writeBlock(); err != nil {
			return err
		}
	}
	if size := b.block.add(e); stale {
		b.stale += uint32(size)
	}
	b.hashes = append(b.hashes, y.Hash(e.Row()))
	b.maxVersion = max(b.maxVersion, e.Version())
	return nil
}

// Finish syncs and opens the table, which must not be empty. The caller syncs
// the directory. An error leaves no file.
func (b *Builder) Finish() (*Table, error) {
	if err := b.complete(); err != nil {
		return nil, errors.Join(err, b.Abort())
	}
	t, err := openFile(b.out.file, b.compressor.codec)
	if err != nil {
		return nil, errors.Join(err, os.Remove(b.out.file.Name()))
	}
	return t, nil
}

// Abort removes the file.
func (b *Builder) Abort() error {
	if f := b.out.file; f != nil {
		return errors.Join(f.Close(), os.Remove(f.Name()))
	}
	return nil
}

// writeBlock ends the current block, which is not empty.
func (b *Builder) writeBlock() error {
	first := b.index.CreateByteVector(b.block.first)
	data := b.block.finish()
	b.data += uint32(len(data))
	data = b.compressor.compress(data)
	b.index.StartObject(storedSumSlot + 1)
	if b.compressor.codec != Plain {
		b.index.PrependUint32Slot(storedSumSlot, storedSum(data), 0)
	}
	fb.BlockOffsetAddOffset(b.index, b.written)
	fb.BlockOffsetAddLen(b.index, uint32(len(data)))
	fb.BlockOffsetAddKey(b.index, first)
	b.blocks = append(b.blocks, fb.BlockOffsetEnd(b.index))
	b.written += uint32(len(data))
	_, err := b.out.Write(data)
	return err
}

// finishIndex returns the index of the blocks that were written.
func (b *Builder) finishIndex() []byte {
	x := b.index
	filter, blocks := x.CreateByteVector(y.NewFilter(b.hashes, bloomBits)), x.CreateVectorOfTables(b.blocks)
	fb.TableIndexStart(x)
	fb.TableIndexAddMaxVersion(x, b.maxVersion)
	fb.TableIndexAddKeyCount(x, uint32(len(b.hashes)))
	fb.TableIndexAddStaleDataSize(x, b.stale)
	fb.TableIndexAddUncompressedSize(x, b.data)
	fb.TableIndexAddOnDiskSize(x, b.written) // and the index itself, once its length is known
	fb.TableIndexAddBloomFilter(x, filter)
	fb.TableIndexAddOffsets(x, blocks)
	x.Finish(fb.TableIndexEnd(x))
	index := x.FinishedBytes()
	fb.GetRootAsTableIndex(index, 0).MutateOnDiskSize(b.written + uint32(len(index)))
	return index
}

// complete writes the rest of the file and syncs it.
func (b *Builder) complete() error {
	if err := b.writeBlock(); err != nil {
		return err
	}
	index := b.finishIndex()
	footer := appendSum(binary.BigEndian.AppendUint32(nil, uint32(len(index))), index)
	for _, p := range [][]byte{index, footer} {
		if _, err := b.out.Write(p); err != nil {
			return err
		}
	}
	return b.out.sync()
}
