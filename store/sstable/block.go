package sstable

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sort"

	"github.com/dgraph-io/badger/v4/y"

	"shardkv/internal/version"
)

const (
	// blockBytes bounds the entries of a block, unless it has only one.
	blockBytes = 4 << 10
	// The fixed bytes of an entry before its key and its value, and its offset.
	keyHead, valueHead, offsetBytes = 4, 3, 4
	// versionBytes end a key.
	versionBytes = 8
	// bitDelete marks a tombstone in the flags of an entry.
	bitDelete = 1 << 0
	// stackKey is the longest key that a lookup handles without allocating.
	stackKey = 128
	// newest is an index above that of every version.
	newest = math.MaxUint64
)

// Entry is one version of a row.
type Entry struct {
	Key     []byte // see AppendKey
	Value   []byte
	Delete  bool
	unknown bool // it has flags that this program never writes
}

var errUnknownEntry = version.Unknown("entry with unknown flags")

// AppendKey is y.KeyWithTs into a buffer. Keys sort by row, then newest first.
func AppendKey(b, row []byte, index uint64) []byte {
	return binary.BigEndian.AppendUint64(append(b, row...), math.MaxUint64-index)
}

// FirstKey returns the key that sorts before every version of a row.
func FirstKey(row []byte) []byte { return y.KeyWithTs(row, newest) }

// Row returns the key without its version.
func (e *Entry) Row() []byte { return y.ParseKey(e.Key) }

// Version returns the Raft index at which the entry was flushed.
func (e *Entry) Version() uint64 { return y.ParseTs(e.Key) }

// block is a block whose checksum is right.
type block struct{ entries, offsets []byte }

// openBlock checks a block and finds its parts, which alias b.
func openBlock(b []byte) (block, error) {
	if len(b) < 8 {
		return block{}, errors.New("short block")
	}
	b, sumBytes := cutUint32(b)
	if sumBytes < 0 || sumBytes > len(b)-4 {
		return block{}, errors.New("wrong checksum length")
	}
	b, sum := b[:len(b)-sumBytes], b[len(b)-sumBytes:]
	if err := checkSum(b, sum); err != nil {
		return block{}, err
	}
	b, entries := cutUint32(b)
	if entries < 1 || entries > len(b)/offsetBytes {
		return block{}, errors.New("wrong number of entries")
	}
	end := len(b) - offsetBytes*entries
	return block{entries: b[:end], offsets: b[end:]}, nil
}

// cutUint32 splits off the last four bytes.
func cutUint32(b []byte) (rest []byte, n int) {
	end := len(b) - 4
	return b[:end], int(binary.BigEndian.Uint32(b[end:]))
}

func (b *block) len() int { return len(b.offsets) / offsetBytes }

// parts returns the start of a key that entry i shares with the first entry, the rest of that key,
// and what follows it.
func (b *block) parts(i int) (shared, own, rest []byte) {
	order, e := binary.NativeEndian, b.entries
	if i+1 < b.len() {
		e = e[:order.Uint32(b.offsets[offsetBytes*(i+1):])]
	}
	e = e[order.Uint32(b.offsets[offsetBytes*i:]):]
	end := keyHead + int(order.Uint16(e[2:]))
	return b.entries[keyHead:][:order.Uint16(e)], e[keyHead:end], e[end:]
}

// setValue decodes what follows the key of an entry. The value aliases it.
func (e *Entry) setValue(rest []byte) {
	e.Value = slices.Clip(rest[valueHead:])
	e.Delete = rest[0]&bitDelete != 0
	e.unknown = rest[0]&^bitDelete|rest[1]|rest[2] != 0
}

// entry returns an entry, whose key is appended to buf; its value aliases the block.
func (b *block) entry(i int, buf []byte) (e Entry) {
	shared, own, rest := b.parts(i)
	e.setValue(rest)
	e.Key = append(append(buf, shared...), own...)
	return e
}

// isVersionOf reports whether the key with these two parts is that of row.
func isVersionOf(row, shared, own []byte) bool {
	n := min(len(shared), len(row))
	return len(shared)+len(own) == len(row)+versionBytes && string(row[n:]) == string(own[:len(row)-n]) && string(row[:n]) == string(shared[:n])
}

// search returns the first entry that is not below a key; len if there is none.
func (b *block) search(key []byte) int {
	buf := make([]byte, 0, stackKey)
	return sort.Search(b.len(), func(i int) bool {
		shared, own, _ := b.parts(i)
		return y.CompareKeys(append(append(buf, shared...), own...), key) >= 0
	})
}

// blockBuilder makes one block after another in the same memory.
type blockBuilder struct {
	entries, offsets []byte
	first            []byte // key
}

// fits reports whether a block of limit bytes has room for an entry.
func (b *blockBuilder) fits(e Entry, limit int) bool {
	return len(b.entries) == 0 || len(b.entries)+keyHead+len(e.Key)+valueHead+len(e.Value) <= limit
}

// add adds an entry and returns the bytes that it takes.
func (b *blockBuilder) add(e Entry) int {
	order, start, shared := binary.NativeEndian, len(b.entries), sharedBytes(b.first, e.Key)
	if start == 0 {
		b.first = append(b.first, e.Key...)
	}
	var head [valueHead]byte
	if e.Delete {
		head[0] = bitDelete
	}
	p := order.AppendUint16(b.entries, uint16(shared))
	p = order.AppendUint16(p, uint16(len(e.Key)-shared))
	p = append(p, e.Key[shared:]...)
	p = append(p, head[:]...)
	b.entries = append(p, e.Value...)
	b.offsets = order.AppendUint32(b.offsets, uint32(start))
	return len(b.entries) - start + offsetBytes
}

// finish returns the block, which is valid until the next add.
func (b *blockBuilder) finish() []byte {
	p := binary.BigEndian.AppendUint32(append(b.entries, b.offsets...), uint32(len(b.offsets)/offsetBytes))
	p = appendSum(p, p)
	b.entries, b.offsets, b.first = p[:0], b.offsets[:0], b.first[:0]
	return p
}

// sharedBytes returns the length of the common prefix.
func sharedBytes(a, b []byte) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}
