package store

import (
	"encoding/binary"
	"errors"
)

// block is a block of a table whose checksum is right (Badger's table/builder.go): entries,
// where each begins, their number, the checksum, its length.
type block struct {
	entries []byte
	offsets []byte // 4 bytes for each entry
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
	if entries < 0 || entries > len(b)/4 {
		return block{}, errors.New("wrong number of entries")
	}
	end := len(b) - 4*entries
	return block{entries: b[:end], offsets: b[end:]}, nil
}

// cutNumber takes a number of 4 bytes off the end.
func cutNumber(b []byte) (rest []byte, n int) {
	end := len(b) - 4
	return b[:end], int(binary.BigEndian.Uint32(b[end:]))
}

func (b block) len() int { return len(b.offsets) / 4 }

// entry returns an entry, whose key is appended to room. It is stored as: how many bytes
// the key shares with the block's first, how many follow, those, the value.
func (b block) entry(i int, room []byte) (key, value []byte) {
	const head = 4
	order, e := binary.NativeEndian, b.entries
	if i+1 < b.len() {
		e = e[:order.Uint32(b.offsets[4*(i+1):])]
	}
	e = e[order.Uint32(b.offsets[4*i:]):]
	shared, own := order.Uint16(e), order.Uint16(e[2:])
	return append(append(room, b.entries[head:][:shared]...), e[head:][:own]...), e[head:][own:]
}
