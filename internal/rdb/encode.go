package rdb

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"

	"shardkv/internal/kv"
)

// EncodePieces returns the payload of a string of some size that comes in pieces.
func EncodePieces(size int, pieces iter.Seq[[]byte]) []byte {
	b := append(make([]byte, 0, 1+countBytes+size+footerBytes), stringPlain)
	b = appendLengths(b, uint64(size))
	for piece := range pieces {
		b = append(b, piece...)
	}
	return appendFooter(b, versionRedis5)
}

var plainEncodings = map[kv.Type]byte{kv.List: listPlain, kv.Set: setPlain, kv.ZSet: zsetPlain, kv.Hash: hashPlain}

// Encode returns the payload of a collection. It reads the items of a hash twice if a field has an expiry.
func Encode(t kv.Type, items iter.Seq[[][]byte]) []byte {
	if t == kv.Stream {
		return encodeStream(items)
	}
	b, count := appendCount([]byte{plainEncodings[t]})
	var earliest int64
	for item := range items {
		count.add(b)
		b = appendString(b, item[0])
		switch t {
		case kv.ZSet:
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(parseScore(item[1])))
		case kv.Hash:
			b = appendString(b, item[1])
			if expiry := FieldExpiry(item); expiry != 0 {
				earliest = min(cmp.Or(earliest, expiry), expiry)
			}
		}
	}
	if earliest != 0 {
		return appendHashWithTimes(b[:0], items, earliest)
	}
	return appendFooter(b, versionRedis5)
}

func appendHashWithTimes(b []byte, items iter.Seq[[][]byte], earliest int64) []byte {
	b, count := appendCount(appendTime(append(b, hashTimes), earliest))
	for item := range items {
		count.add(b)
		b = appendLengths(b, uint64(max(FieldExpiry(item)-earliest+1, 0)))
		b = appendString(appendString(b, item[0]), item[1])
	}
	return appendFooter(b, versionRedis74)
}

// counter is the offset of a length of fixed size, which grows as items are appended behind it.
type counter int

const countBytes = 5

func appendCount(b []byte) ([]byte, counter) {
	return append(b, length32, 0, 0, 0, 0), counter(len(b) + 1)
}

func (c counter) add(b []byte) { binary.BigEndian.PutUint32(b[c:], binary.BigEndian.Uint32(b[c:])+1) }

func appendLengths(b []byte, lengths ...uint64) []byte {
	for _, n := range lengths {
		switch {
		case n < 1<<6:
			b = append(b, byte(n))
		case n < 1<<14:
			b = append(b, length14|byte(n>>8), byte(n))
		case n < 1<<32:
			b = binary.BigEndian.AppendUint32(append(b, length32), uint32(n))
		default:
			b = binary.BigEndian.AppendUint64(append(b, length64), n)
		}
	}
	return b
}

func appendString(b, s []byte) []byte { return append(appendLengths(b, uint64(len(s))), s...) }

func appendTime(b []byte, ms int64) []byte { return binary.LittleEndian.AppendUint64(b, uint64(ms)) }
