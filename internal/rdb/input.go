package rdb

import (
	"encoding/binary"
	"fmt"

	"shardkv/internal/kv"
)

// chunkBytes is how much of a file or a compressed string is produced at a time.
const chunkBytes = 64 << 10

// abort unwinds the decoder, whose loops would otherwise have to check each read.
type abort struct{ err error }

// catch is deferred by the exported functions.
func catch(err *error) {
	switch p := recover().(type) {
	case nil:
	case abort:
		*err = p.err
	default:
		panic(p)
	}
}

func abortIf(err error) {
	if err != nil {
		panic(abort{err})
	}
}

func require(ok bool, otherwise string) {
	if !ok {
		abortIf(fmt.Errorf("%w: %s", ErrDamaged, otherwise))
	}
}

// input is a payload, a file or the content of a string. It reuses no memory, so what it returns stays valid.
type input struct {
	chunk []byte
	left  uint64        // bytes, with those of chunk
	next  func() []byte // returns a further chunk

	expanded, maxExpanded uint64 // see expand; a limit of 0 is none
}

func inputOf(p []byte) *input { return &input{chunk: p, left: uint64(len(p))} }

func (in *input) need(n uint64) { require(n <= in.left, "the data ends too early") }

// some returns between 1 and n bytes.
func (in *input) some(n uint64) []byte {
	if len(in.chunk) == 0 {
		in.chunk = in.next()
	}
	return in.take(min(n, uint64(len(in.chunk))))
}

func (in *input) take(n uint64) []byte {
	if n <= uint64(len(in.chunk)) {
		p := in.chunk[:n:n]
		in.chunk, in.left = in.chunk[n:], in.left-n
		return p
	}
	in.need(n)
	p := make([]byte, 0, n)
	for len(p) < cap(p) {
		p = append(p, in.some(n-uint64(len(p)))...)
	}
	return p
}

func (in *input) skip(n uint64) {
	in.need(n)
	for n > 0 {
		n -= uint64(len(in.some(n)))
	}
}

// section returns the next n bytes, which must be read to their end before in is used again.
func (in *input) section(n uint64) *input {
	if n <= uint64(len(in.chunk)) {
		return inputOf(in.take(n))
	}
	in.need(n)
	part := &input{left: n}
	part.next = func() []byte { return in.some(part.left) }
	return part
}

func (in *input) byte() byte { return in.take(1)[0] }

// unsigned reads a little-endian integer of up to 8 bytes.
func (in *input) unsigned(size uint64) uint64 {
	var b [8]byte
	copy(b[:], in.take(size))
	return binary.LittleEndian.Uint64(b[:])
}

func (in *input) signed(size uint64) int64 { return signExtend(in.unsigned(size), 8*size) }

func signExtend(n, bits uint64) int64 { return int64(n<<(64-bits)) >> (64 - bits) }

func (in *input) length() uint64 { return in.lengthFrom(in.byte()) }

func (in *input) lengthFrom(first byte) uint64 {
	switch {
	case first < length14:
		return uint64(first)
	case first < length32:
		return uint64(first-length14)<<8 | uint64(in.byte())
	case first == length32:
		return uint64(binary.BigEndian.Uint32(in.take(4)))
	}
	require(first == length64, "a length has an unknown form")
	return binary.BigEndian.Uint64(in.take(8))
}

func (in *input) skipLengths(n int) {
	for range n {
		in.length()
	}
}

// openString returns the content of a string, under the rule of section.
func (in *input) openString() *input {
	switch first := in.byte(); {
	case first == stringLZF:
		compressed, size := in.length(), in.length()
		content := decompress(in.section(compressed), size)
		in.expand(size)
		return content
	case first >= stringInt8 && first < stringLZF:
		return inputOf(kv.IntText(in.signed(1 << (first - stringInt8))))
	default:
		return in.section(in.lengthFrom(first))
	}
}

func (in *input) skipString() {
	content := in.openString()
	content.skip(content.left)
}

// expand counts work that the visitor cannot see, in bytes, and aborts at the limit.
func (in *input) expand(bytes uint64) {
	in.expanded += bytes
	if in.maxExpanded != 0 && in.expanded > in.maxExpanded {
		abortIf(ErrExpands)
	}
}
