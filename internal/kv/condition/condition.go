// Package condition says what blocking commands wait for, and whether it is there.
package condition

import (
	"math"

	"shardkv/internal/kv"
	"shardkv/internal/kv/stream"
	"shardkv/internal/wire"
)

const (
	// Everyone is the result of Available when all waiting clients have a reply.
	Everyone = math.MaxInt
	// WrongType is its result for a key that waiting clients ignore, and that fails a new command.
	WrongType = -1
	// MaxTakes bounds the result of Takes.
	MaxTakes = 1 << 13
)

// Condition is what a blocked command waits for on one key. Clients that compete for
// the same elements have equal conditions.
type Condition struct {
	Key    kv.Key
	typ    kv.Type
	cursor stream.Cursor
}

// Of returns what a blocking command waits for; any one is enough. The caller must have
// replaced each $ of XREAD with an ID.
func Of(c kv.Command) []Condition {
	waits, keys := c.Op.Spec().Waits, Sources(c)
	cursors := make([]stream.Cursor, len(keys))
	if waits.Type == kv.Stream {
		cursors = stream.Cursors(c)
	}
	all := make([]Condition, len(keys))
	for i, key := range keys {
		all[i] = Condition{kv.Key{DB: c.DB, Name: string(key)}, waits.Type, cursors[i]}
	}
	return all
}

// Sources returns the keys that a command takes elements from.
func Sources(c kv.Command) [][]byte {
	if n := c.Op.Spec().Waits.Sources; n > 0 {
		return c.Keys()[:n]
	}
	return c.Keys()
}

// Takes returns how many elements of one key a blocking command takes at most.
func Takes(c kv.Command) int {
	n := int64(1)
	switch waits, end := c.Op.Spec().Waits, c.Args[len(c.Args)-2:]; {
	case waits.Type == kv.Stream:
		n = stream.Count(c)
	case waits.Counted && kv.IsWord(end[0], "COUNT"):
		n, _ = kv.ParseInt(end[1])
	}
	return int(min(max(n, 1), MaxTakes))
}

// DefaultTakes is Takes for a command without COUNT.
func (c Condition) DefaultTakes() int {
	if c.typ == kv.Stream {
		return MaxTakes
	}
	return 1
}

// Available returns about how many elements there are for the waiting clients at log time now.
func (c Condition) Available(view kv.View, now int64) int {
	s, key := kv.Inspect(view, c.Key.DB, now), []byte(c.Key.Name)
	if c.typ != kv.Stream {
		n := s.Open(key, c.typ).Len
		if s.Failed() {
			return WrongType
		}
		return int(n)
	}
	unread, valid := c.cursor.Unread(s, key)
	if !valid || unread > 0 && !c.cursor.Grouped {
		return Everyone
	}
	return int(unread)
}

// Append encodes the condition.
func (c Condition) Append(b []byte) []byte {
	b = wire.AppendString(append(b, c.Key.DB), c.Key.Name)
	return wire.AppendString(wire.AppendBool(append(b, byte(c.typ)), c.cursor.Grouped), c.cursor.Name)
}

// Read decodes what Append wrote.
func Read(r *wire.Reader) Condition {
	return Condition{kv.Key{DB: r.Byte(), Name: r.String()}, kv.Type(r.Byte()), stream.Cursor{Grouped: r.Bool(), Name: r.String()}}
}
