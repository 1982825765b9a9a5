package store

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
	// blockBytes is what the entries of a block take at most, unless it has only one.
	blockBytes = 4 << 10
	// An entry is stored as: how many bytes its key shares with the block's first and how many
	// follow (keyHead), those, Badger's flags, user's byte and expiry (valueHead), the value.
	// No entry of ours has an expiry.
	keyHead, valueHead = 4, 3
	// offsetBytes is what it takes to say where an entry begins.
	offsetBytes = 4
)

// entry is a version of a row in a table.
type entry struct {
	key     []byte // see appendKey
	value   []byte
	delete  bool
	unknown bool // it has flags that this program never writes
}

var errUnknownEntry = version.Unknown("entry with unknown flags")

// appendKey appends the key that Badger has for a version of a row.
func appendKey(b, row []byte, index uint64) []byte {
	return binary.BigEndian.AppendUint64(append(b, row...), math.MaxUint64-index)
}

func (e entry) row() []byte     { return y.ParseKey(e.key) }
func (e entry) version() uint64 { return y.ParseTs(e.key) }

// block is a block of a table whose checksum is right (Badger's table/builder.go): entries,
// where each begins, their number, the checksum, its length. This relies on badgerOptions:
// no compression, no encryption, every value in its table.
type block struct {
	entries []byte
	offsets []byte
}

// openBlock checks a block and finds its parts, which alias b.
func openBlock(b []byte) (block, error) {
	if len(b) < 8 {
		return block{}, errors.New("short block")
	}
	b, sumBytes := cutNumber(b)
	if sumBytes < 0 || sumBytes > len(b)-4 {
		return block{}, errors.New("wrong checksum length")
	}
	b, sum := b[:len(b)-sumBytes], b[len(b)-sumBytes:]
	if err := checkSum(b, sum); err != nil {
		return block{}, err
	}
	b, entries := cutNumber(b)
	if entries < 1 || entries > len(b)/offsetBytes {
		return block{}, errors.New("wrong number of entries")
	}
	end := len(b) - offsetBytes*entries
	return block{entries: b[:end], offsets: b[end:]}, nil
}

// cutNumber takes a number of 4 bytes off the end.
func cutNumber(b []byte) (rest []byte, n int) {
	end := len(b) - 4
	return b[:end], int(binary.BigEndian.Uint32(b[end:]))
}

func (b block) len() int { return len(b.offsets) / offsetBytes }

// entry returns an entry, whose key is appended to buf; its value aliases the block.
func (b block) entry(i int, buf []byte) entry {
	order, e := binary.NativeEndian, b.entries
	if i+1 < b.len() {
		e = e[:order.Uint32(b.offsets[offsetBytes*(i+1):])]
	}
	e = e[order.Uint32(b.offsets[offsetBytes*i:]):]
	shared, own := order.Uint16(e), order.Uint16(e[2:])
	key := append(buf, b.entries[keyHead:][:shared]...)
	key = append(key, e[keyHead:][:own]...)
	rest := e[keyHead:][own:]
	return entry{key: key, value: slices.Clip(rest[valueHead:]), delete: rest[0]&bitDelete != 0, unknown: rest[0]&^bitDelete|rest[1]|rest[2] != 0}
}

// search returns the first entry that is not below a key; len if there is none.
func (b block) search(key []byte) int {
	buf := make([]byte, 0, usualKey)
	return sort.Search(b.len(), func(i int) bool { return y.CompareKeys(b.entry(i, buf).key, key) >= 0 })
}

// blockBuilder makes one block after another in the same memory.
type blockBuilder struct {
	entries, offsets []byte
	first            []byte // key
}

// fits says whether the block has room for an entry.
func (b *blockBuilder) fits(e entry) bool {
	return len(b.entries) == 0 || len(b.entries)+keyHead+len(e.key)+valueHead+len(e.value) <= blockBytes
}

// add adds an entry and returns the bytes that it takes.
func (b *blockBuilder) add(e entry) int {
	order, start, shared := binary.NativeEndian, len(b.entries), sharedBytes(b.first, e.key)
	if start == 0 {
		b.first = append(b.first, e.key...)
	}
	var head [valueHead]byte
	if e.delete {
		head[0] = bitDelete
	}
	p := order.AppendUint16(b.entries, uint16(shared))
	p = order.AppendUint16(p, uint16(len(e.key)-shared))
	p = append(p, e.key[shared:]...)
	p = append(p, head[:]...)
	b.entries = append(p, e.value...)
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
