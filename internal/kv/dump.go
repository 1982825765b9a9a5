package kv

import (
	"bytes"
	"encoding/binary"

	"shardkv/internal/wire"
)

// itemCodec converts between a type's rows and its items: lists of byte strings that
// do not depend on the layout of rows. Backups store them, so they never change.
type itemCodec struct {
	// header, if set, returns an item that precedes the others.
	header func(c *collection) [][]byte
	// dump returns the item of a row, or nil if it has none of its own.
	dump func(c *collection, sub, value []byte) [][]byte
	// load adds an item and says whether it is well-formed.
	load func(c *collection, item [][]byte) bool
}

var itemCodecs = [typeEnd]itemCodec{
	String: {header: func(c *collection) [][]byte { return [][]byte{c.Data} }, load: loadString},
	Hash:   {dump: dumpEntry, load: loadEntry},
	List:   {dump: func(_ *collection, _, value []byte) [][]byte { return [][]byte{value} }, load: loadElement},
	Stream: {header: dumpStreamHeader, dump: dumpStreamRow, load: loadStreamItem},
	Set:    {dump: dumpEntry, load: loadEntry},
	ZSet:   {dump: dumpScored, load: loadScored},
}

// Dump calls fn for the items of a key until it returns false. The slices are valid
// during the call only. A string's item is its value, a list's an element, a hash's
// a field, its value and its number in insertion order, a set's a member and that number.
// A sorted set's item is a member and its score as decimal text.
func Dump(v View, db uint8, key []byte, header Value, fn func(item [][]byte) bool) {
	DumpFrom(v, db, key, header, nil, fn)
}

// DumpFrom is Dump from a cursor on, which is empty at first. It returns the cursor
// behind the item at which fn returned false, and otherwise nil.
func DumpFrom(v View, db uint8, key []byte, header Value, cursor []byte, fn func(item [][]byte) bool) (next []byte) {
	c := &collection{stage: &stage{call: call{view: v}}, pending: pending{Value: header, stored: header, db: db, key: key}, present: true}
	codec := itemCodecs[header.Type]
	if len(cursor) == 0 && codec.header != nil && !fn(codec.header(c)) {
		return []byte{0}
	}
	c.scan(Range{From: cursor}, func(sub, value []byte) bool {
		if item := codec.dump(c, sub, value); item != nil && !fn(item) {
			next = Range{}.After(sub).From
		}
		return next == nil
	})
	return next
}

// LoadCommand returns the write that stores items of Dump, which it copies. The
// first piece of a key replaces it. A piece must fit MaxCommand and MaxArgs.
func LoadCommand(db uint8, key []byte, t Type, expireAt int64, first bool, items [][][]byte) Command {
	args := [][]byte{bytes.Clone(key), wire.AppendBool(wire.AppendUvarints(nil, uint64(t), uint64(expireAt)), first)}
	for _, item := range items {
		args = append(args, appendItem(nil, item))
	}
	return Command{Op: OpLoad, DB: db, Args: args}
}

// loadSpec has no name that clients could use.
var loadSpec = Spec{Name: "load", Arity: -3, Flags: grows | FlagWakes, Keys: oneKey, run: (*stage).load}

const textBadItem = "ERR malformed item in a piece of a key"

func (s *stage) load() Reply {
	c := s.openAny(s.db, s.args[0])
	r := wire.NewReader(s.args[1])
	t, expireAt, first := Type(r.Int(int(typeEnd-1))), int64(r.Uvarint()), r.Bool()
	if r.Close() != nil || expireAt < 0 || len(s.args[0]) > MaxKey {
		return s.fail(textBadItem)
	}
	expired := Expired(Value{ExpireAt: expireAt}, s.now)
	if first || expired {
		c.clear()
	}
	c = s.open(s.args[0], t)
	c.ExpireAt = expireAt
	for _, arg := range s.args[2:] {
		if expired || s.failed() {
			break
		}
		if item, ok := readItem(arg); !ok || !itemCodecs[t].load(c, item) {
			s.fail(textBadItem)
		}
	}
	return replyOK
}

func appendItem(b []byte, item [][]byte) []byte {
	for _, part := range item {
		b = wire.AppendBytes(b, part)
	}
	return b
}

func readItem(arg []byte) (item [][]byte, ok bool) {
	r := wire.NewReader(arg)
	for r.Len() > 0 && r.Err() == nil {
		if item = append(item, r.Bytes()); len(item[len(item)-1]) > MaxValue {
			return nil, false
		}
	}
	return item, r.Err() == nil && len(item) > 0
}

func loadString(c *collection, item [][]byte) bool {
	c.setMeta(item[0])
	return len(item) == 1
}

func loadElement(c *collection, item [][]byte) bool {
	list{c}.push(right, item[0])
	return len(item) == 1
}

func dumpEntry(c *collection, sub, value []byte) [][]byte {
	if sub[0] != entryRow {
		return nil
	}
	name, number := dict{c}.nameOf(sub), intText(int64(sequence(value)))
	if c.Type == Set {
		return [][]byte{name, number}
	}
	return [][]byte{name, payload(value), number}
}

// loadEntry takes an item without a number for the newest.
func loadEntry(c *collection, item [][]byte) bool {
	name, value, rest := item[0], []byte(nil), item[1:]
	if c.Type == Hash {
		if len(rest) == 0 {
			return false
		}
		value, rest = rest[0], rest[1:]
	}
	last, _ := binary.Uvarint(c.Data)
	number, ok := int64(last+1), true
	if len(rest) > 0 {
		number, ok = parseInt(rest[0])
	}
	dict{c}.delete(name)
	dict{c}.addNumbered(uint64(number), name, value)
	return ok && number >= 0 && len(rest) <= 1
}
