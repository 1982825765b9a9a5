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

	// MaxPrefixLen is the most bytes that an encoded Prefix has.
	MaxPrefixLen = 2
)

// Prefix is where a shard stores the keys of a database. A flush goes on in another generation.
type Prefix struct{ DB, Generation uint8 }

// Append appends what precedes a key in its row. In generation 0 of a low database that is the
// database, as before cluster version 3.
func (s Prefix) Append(b []byte) []byte {
	if s.DB > kv.FunctionDB {
		return append(b, s.Generation<<dbBits|highDB, s.DB)
	}
	return append(b, s.Generation<<dbBits|s.DB)
}

// CutPrefix decodes the prefix with which b begins. It returns false if Append writes no such bytes.
func CutPrefix(b []byte) (s Prefix, rest []byte, ok bool) {
	if len(b) == 0 {
		return s, nil, false
	}
	s = Prefix{DB: b[0] & highDB, Generation: b[0] >> dbBits}
	if s.DB == highDB && len(b) > 1 {
		s.DB = b[1]
		return s, b[2:], s.DB > kv.FunctionDB
	}
	return s, b[1:], s.DB < kv.FunctionDB || s == Prefix{DB: kv.FunctionDB}
}

func readPrefix(r *wire.Reader) Prefix {
	encoded := []byte{r.Byte()}
	if encoded[0]&highDB == highDB {
		encoded = append(encoded, r.Byte())
	}
	s, _, ok := CutPrefix(encoded)
	if !ok {
		r.Fail("prefix %x", encoded)
	}
	return s
}

// Generations has the present generation of each database in a byte, up to the last that is not 0.
// It is a string so that views can share it.
type Generations string

// Prefix returns the present prefix of a database.
func (g Generations) Prefix(db uint8) Prefix {
	if int(db) >= len(g) {
		return Prefix{DB: db}
	}
	return Prefix{db, g[db]}
}

// Live says whether a prefix holds keys that exist, as opposed to flushed ones.
func (g Generations) Live(s Prefix) bool { return g.Prefix(s.DB) == s }

// With makes a prefix the present one of its database.
func (g Generations) With(s Prefix) Generations {
	if g.Live(s) {
		return g
	}
	b := make([]byte, max(len(g), int(s.DB)+1))
	copy(b, g)
	b[s.DB] = s.Generation
	return Generations(strings.TrimRight(string(b), "\x00"))
}
