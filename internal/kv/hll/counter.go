package hll

import (
	"bytes"
	"slices"
)

// A counter is a header and its registers:
//
//	"HYLL", the encoding, 3 unused bytes, the cached estimate in 8 little-endian bytes
//	dense:   6 bits for each register, from the lowest bit of each byte up
//	sparse:  runs of equal registers
const (
	encodingAt = 4
	cacheAt    = 8
	staleAt    = 15
	staleBit   = 0x80 // the cached estimate is out of date
	headerSize = 16

	denseEncoding  = 0
	sparseEncoding = 1

	rankBits  = 6
	denseSize = headerSize + registerCount*rankBits/8

	// A sparse counter that would grow beyond this becomes dense. It is the default of Redis's
	// hll-sparse-max-bytes, and decides the bytes that logged commands write.
	maxSparseSize = 3000
)

var empty = run{length: registerCount}.append([]byte{'H', 'Y', 'L', 'L', sparseEncoding, headerSize - 1: 0})

// counter copies its bytes before the first change, since they belong to the view.
type counter struct {
	data    []byte
	changed bool
}

func isCounter(data []byte) bool {
	return len(data) >= headerSize && bytes.HasPrefix(data, empty[:encodingAt]) &&
		(data[encodingAt] == sparseEncoding || data[encodingAt] == denseEncoding && len(data) == denseSize)
}

func (c *counter) isDense() bool { return c.data[encodingAt] == denseEncoding }

// touch prepares a change.
func (c *counter) touch() {
	if !c.changed {
		c.data, c.changed = bytes.Clone(c.data), true
		c.data[staleAt] |= staleBit
	}
}

// raise makes a register at least rank. It returns false for a corrupt counter.
func (c *counter) raise(index int, rank uint8) bool {
	if !c.isDense() {
		return c.raiseSparse(index, rank)
	}
	if c.denseRank(index) < rank {
		c.touch()
		c.setDenseRank(index, rank)
	}
	return true
}

// densePlace returns the three bytes that a register shares with its neighbours, as a slice
// and as a number, and the register's shift in that number.
func (c *counter) densePlace(index int) (p []byte, bits uint32, shift int) {
	p = c.data[headerSize+index/4*3:][:3]
	return p, uint32(p[0]) | uint32(p[1])<<8 | uint32(p[2])<<16, index % 4 * rankBits
}

func (c *counter) denseRank(index int) uint8 {
	_, bits, shift := c.densePlace(index)
	return uint8(bits>>shift) % (1 << rankBits)
}

func (c *counter) setDenseRank(index int, rank uint8) {
	p, bits, shift := c.densePlace(index)
	bits = bits&^((1<<rankBits-1)<<shift) | uint32(rank)<<shift
	p[0], p[1], p[2] = byte(bits), byte(bits>>8), byte(bits>>16)
}

// mergeInto raises registers to those of c. It returns false for a corrupt counter.
func (c *counter) mergeInto(all *registers) bool {
	if c.isDense() {
		for i := 0; i < registerCount; i += 4 {
			_, bits, _ := c.densePlace(i)
			for j, rank := range all[i : i+4] {
				all[i+j] = max(rank, uint8(bits)%(1<<rankBits))
				bits >>= rankBits
			}
		}
		return true
	}
	next := 0
	for rest := c.data[headerSize:]; len(rest) > 0; {
		r, size := readRun(rest)
		if size == 0 || next+r.length > registerCount {
			return false
		}
		for i := next; r.rank > 0 && i < next+r.length; i++ {
			all[i] = max(all[i], r.rank)
		}
		next, rest = next+r.length, rest[size:]
	}
	return next == registerCount
}

// makeDense converts a sparse counter. It returns false for a corrupt one.
func (c *counter) makeDense() bool {
	var all registers
	if !c.mergeInto(&all) {
		return false
	}
	c.touch()
	c.data = slices.Concat(c.data[:headerSize], make([]byte, denseSize-headerSize))
	c.data[encodingAt] = denseEncoding
	for index, rank := range all {
		c.setDenseRank(index, rank)
	}
	return true
}
