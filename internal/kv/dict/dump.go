package dict

import (
	"encoding/binary"
	"math"

	"shardkv/internal/kv"
)

// Items is the codec of hashes and sets.
var Items = kv.ItemCodec{Dump: dumpEntry, Load: loadEntry}

func dumpEntry(c *kv.Collection, sub, value []byte) [][]byte {
	if sub[0] != entryRow {
		return nil
	}
	if len(sub) < nameOffset {
		return c.Malformed()
	}
	name, number := Dict{c}.nameOf(sub), kv.IntText(int64(min(sequence(value), math.MaxInt64)))
	if c.Type == kv.Set {
		return [][]byte{name, number}
	}
	return [][]byte{name, payload(value), number}
}

// loadEntry takes an item without a number for the newest.
func loadEntry(c *kv.Collection, item [][]byte) bool {
	name, value, rest := item[0], []byte(nil), item[1:]
	if c.Type == kv.Hash {
		if len(rest) == 0 {
			return false
		}
		value, rest = rest[0], rest[1:]
	}
	last, _ := binary.Uvarint(c.Data)
	number, ok := int64(last+1), true
	if len(rest) > 0 {
		number, ok = kv.ParseInt(rest[0])
	}
	Dict{c}.delete(name)
	Dict{c}.addNumbered(uint64(number), name, value)
	return ok && number >= 0 && len(rest) <= 1
}
