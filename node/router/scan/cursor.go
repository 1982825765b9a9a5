package scan

import (
	"shardkv/group/machine"
	"shardkv/internal/shard"
)

// offset is a place in the order of SCAN: a shard (14 bits) and a position in
// it (48 bits). It is the same on every node and outlasts moves.
//
// Some clients keep the cursor in a float64, so a step of SCAN ends only at a
// multiple of cursorStep. The cursor is the odd number 2*(offset/cursorStep)+1,
// which is below 2^40.
type offset uint64

const (
	positionBits = 48
	// Multiples of cursorStep have at most 48 significant bits and 15 significant
	// digits: a float64 holds them exactly, and JavaScript prints them exactly.
	cursorStep = 1024 * 10_000
)

func offsetAt(s shard.ID, position uint64) offset { return offset(s)<<positionBits | offset(position) }

func (o offset) shard() shard.ID  { return shard.ID(o >> positionBits) }
func (o offset) position() uint64 { return uint64(o) & (1<<positionBits - 1) }
func (o offset) floor() offset    { return o - o%cursorStep }

func (s *Scanner) keyOffset(key []byte) offset {
	return offsetAt(s.dispatcher.Keys().Of(key), machine.ScanPosition(key))
}

func (s *Scanner) endOffset() offset { return offset(s.shards) << positionBits }

// encodeCursor returns the cursor of a multiple of cursorStep.
func (s *Scanner) encodeCursor(o offset) uint64 {
	return uint64(o/cursorStep*2 + 1)
}

// decodeCursor takes any other number, such as 0, for an offset, since Redis accepts every cursor.
func (s *Scanner) decodeCursor(cursor uint64) offset {
	o := offset(cursor)
	if o%2 == 1 && o/2 <= s.endOffset()/cursorStep {
		return o / 2 * cursorStep
	}
	return o
}
