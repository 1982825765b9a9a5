package sstable

import (
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
)

// largeValue is more than any block of several entries holds. So a block that is this much longer
// than its first key has only that entry, which is no tombstone.
const largeValue = 4 * blockBytes

// holdsLargeValue says whether block i is one entry with a large value, without decoding it.
func (r *reader) holdsLargeValue(i int) bool {
	h := r.handle(i)
	least := len(h.KeyBytes()) + largeValue
	if int(h.Len()) >= least {
		return true
	}
	if !r.compressed || handleSum(&h) == 0 {
		return false
	}
	stored := r.raw(i)
	return decodedLen(r.codec, stored) >= least && checkStoredSum(&h, stored) == nil
}

// decodedLen returns the length that a compressed block claims, or 0.
func decodedLen(codec Codec, stored []byte) int {
	if codec == Snappy {
		n, _ := snappy.DecodedLen(stored)
		return n
	}
	var frame zstd.Header
	if frame.Decode(stored) != nil {
		return 0
	}
	return int(min(frame.FrameContentSize, maxBlockBytes))
}

// keyBlock returns a block with only a key, which the index of a table has.
func (b *blockBuilder) keyBlock(key []byte) block {
	b.entries, b.offsets, b.first = b.entries[:0], b.offsets[:0], b.first[:0]
	b.add(Entry{Key: key})
	return block{b.entries, b.offsets}
}
