package lua

import (
	"math"
	"math/bits"
)

// bitset is a set of positions that skips a run of members in logarithmic time. Nil is the empty set.
type bitset struct {
	words []uint64
	full  *bitset // the words that have all of their bits set
}

// with adds a position and returns the set, like append.
func (b *bitset) with(i int) *bitset {
	if b == nil {
		b = new(bitset)
	}
	for i/64 >= len(b.words) {
		b.words = append(b.words, 0)
	}
	b.words[i/64] |= 1 << (i % 64)
	if b.words[i/64] == math.MaxUint64 {
		b.full = b.full.with(i / 64)
	}
	return b
}

func (b *bitset) remove(i int) {
	for ; b != nil && i/64 < len(b.words); b, i = b.full, i/64 {
		b.words[i/64] &^= 1 << (i % 64)
	}
}

// skip returns the first position from i on that is not in the set.
func (b *bitset) skip(i int) int {
	if b == nil || i/64 >= len(b.words) {
		return i
	}
	if absent := ^b.words[i/64] >> (i % 64); absent != 0 {
		return i + bits.TrailingZeros64(absent)
	}
	return b.skip(64 * b.full.skip(i/64+1))
}
