package databases

import (
	"strings"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

const (
	dbBits      = 5
	generations = 1 << (8 - dbBits)
	// highDB stands in the bits of a database that does not fit them, and follows in a byte of its own.
	highDB = 1<<dbBits - 1

	// MaxSlotLen is the most bytes that an encoded Slot has.
	MaxSlotLen = 2
)

// Slot is where a shard stores the keys of a database. A flush goes on in another generation.
type Slot struct{ DB, Generation uint8 }

// Append appends what precedes a key in its row. In generation 0 of a low database that is the
// database, as before cluster version 3.
func (s Slot) Append(b []byte) []byte {
	if s.DB > kv.FunctionDB {
		return append(b, s.Generation<<dbBits|highDB, s.DB)
	}
	return append(b, s.Generation<<dbBits|s.DB)
}

// CutSlot decodes the slot with which b begins. It returns false if Append writes no such bytes.
func CutSlot(b []byte) (s Slot, rest []byte, ok bool) {
	if len(b) == 0 {
		return s, nil, false
	}
	s = Slot{DB: b[0] & highDB, Generation: b[0] >> dbBits}
	if s.DB == highDB && len(b) > 1 {
		s.DB = b[1]
		return s, b[2:], s.DB > kv.FunctionDB
	}
	return s, b[1:], s.DB < kv.FunctionDB || s == Slot{DB: kv.FunctionDB}
}

func readSlot(r *wire.Reader) Slot {
	encoded := []byte{r.Byte()}
	if encoded[0]&highDB == highDB {
		encoded = append(encoded, r.Byte())
	}
	s, _, ok := CutSlot(encoded)
	if !ok {
		r.Fail("slot %x", encoded)
	}
	return s
}

// Generations has the present generation of each database in a byte, up to the last that is not 0.
// It is a string so that views can share it.
type Generations string

// Slot returns the present slot of a database.
func (g Generations) Slot(db uint8) Slot {
	if int(db) >= len(g) {
		return Slot{DB: db}
	}
	return Slot{db, g[db]}
}

// Live says whether a slot holds keys that exist, as opposed to flushed ones.
func (g Generations) Live(s Slot) bool { return g.Slot(s.DB) == s }

// With makes a slot the present one of its database.
func (g Generations) With(s Slot) Generations {
	if g.Live(s) {
		return g
	}
	b := make([]byte, max(len(g), int(s.DB)+1))
	copy(b, g)
	b[s.DB] = s.Generation
	return Generations(strings.TrimRight(string(b), "\x00"))
}
