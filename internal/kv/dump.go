package kv

import (
	"bytes"
	"iter"
	"slices"

	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// ItemCodec converts between a type's rows and its items: lists of byte strings that
// do not depend on the layout of rows. Backups store them, so they never change.
type ItemCodec struct {
	// header, if set, returns an item that precedes the others.
	Header func(c *Collection) [][]byte
	// Dump returns the item of a row, or nil if it has none of its own.
	Dump func(c *Collection, sub, value []byte) [][]byte
	// IsElement, if set, says whether Len counts the item of a row. Otherwise it counts all.
	IsElement func(sub []byte) bool
	// Load adds an item and says whether it is well-formed.
	Load func(c *Collection, item [][]byte) bool
	// Append, if set, is a faster Load for items that continue the collection in the order of a dump.
	// It follows a Load of last, and returns how many of the first items it has added.
	Append func(c *Collection, last [][]byte, items iter.Seq[[][]byte]) int

	// The rest is for ApplyCommand.

	// Put, if set, takes the place of Load. It replaces the item under the same sort key, which is nil if none was saved.
	Put func(c *Collection, sub []byte, item [][]byte) bool
	// Remove deletes the item of a row. It returns false if it must be called again in another command.
	Remove func(c *Collection, sub, value []byte) bool
	// Patched, if set, corrects the header after the last of a command's items.
	Patched func(c *Collection)
}

var itemCodecs = [typeEnd]ItemCodec{
	String: {Header: func(c *Collection) [][]byte { return [][]byte{c.Data} }, Load: loadString},
}

// RegisterItems sets the codec of a type of collection, during initialization.
func RegisterItems(t Type, codec ItemCodec) { itemCodecs[t] = codec }

// DumpFrom calls fn for the items of a key until it returns false. The slices are valid
// during the call only. A string's item is its value, a list's an element, a hash's
// a field, its value and its number in insertion order, a set's a member and that number.
// A sorted set's item is a member and its score as decimal text.
//
// A field with an expiry has that as a fourth part, in ms since the Unix epoch. It may be over.
//
// It begins at a cursor, which is empty at first. It returns the cursor
// behind the item at which fn returned false. At the end of the key it returns nil, and says
// whether the items have shown the key to be torn. They can be loaded all the same.
func DumpFrom(v View, db uint8, key []byte, header Value, cursor []byte, fn func(item [][]byte) bool) (next []byte, torn bool) {
	return DumpRowsFrom(v, db, key, header, cursor, func(_ []byte, item [][]byte) bool { return fn(item) })
}

// DumpRowsFrom is DumpFrom with the subkey of each item. They ascend, and that of the header's item is empty.
func DumpRowsFrom(v View, db uint8, key []byte, header Value, cursor []byte, fn func(sub []byte, item [][]byte) bool) (next []byte, torn bool) {
	c := openStored(v, db, key, header)
	var at dumpCursor
	if len(cursor) > 0 {
		r := wire.NewReader(cursor)
		c.malformed = r.Bool()
		at = dumpCursor{int64(r.Uvarint()), int64(r.Uvarint()), r.Rest()}
	}
	if !c.dump(&at, fn) {
		next = wire.AppendUvarints(wire.AppendBool(nil, c.malformed), uint64(at.elements), uint64(at.bytes))
		return append(next, at.from...), false
	}
	return nil, c.malformed || c.Stage.Failed() || at.elements != c.Len || at.bytes != c.Bytes && !c.HasDiscarded()
}

// dumpCursor is a position in the rows of a key, with a count of what precedes it.
type dumpCursor struct {
	elements, bytes int64
	from            []byte
}

// openStored opens a key for reading outside a command.
func openStored(v View, db uint8, key []byte, header Value) *Collection {
	return &Collection{Stage: &Stage{call: call{view: v, Limits: latest}}, pending: pending{Value: header, stored: header, db: db, Key: key}, present: true}
}

// Items is DumpFrom for an open key. It leaves out expired fields.
func (c *Collection) Items(fn func(item [][]byte) bool) {
	c.dump(new(dumpCursor), func(_ []byte, item [][]byte) bool { return fn(item) })
}

// dump advances a cursor until fn returns false, and says whether it has reached the end.
func (c *Collection) dump(at *dumpCursor, fn func(sub []byte, item [][]byte) bool) bool {
	codec := itemCodecs[c.Type]
	if len(at.from) == 0 && codec.Header != nil && !fn(nil, codec.Header(c)) {
		at.from = []byte{0}
		return false
	}
	more := true
	c.Scan(Range{From: at.from}, func(sub, value []byte) bool {
		at.bytes += int64(len(sub) + len(value))
		item := codec.Dump(c, sub, value)
		if item == nil {
			return true
		}
		if codec.IsElement == nil || codec.IsElement(sub) {
			at.elements++
		}
		more = fn(sub, item)
		if !more {
			at.from = Range{}.After(sub).From
		}
		return more
	})
	return more
}

// Malformed is what ItemCodec.Dump returns for a row of a torn key that makes no item that would load.
func (c *Collection) Malformed() [][]byte {
	c.malformed = true
	return nil
}

// LoadCommand returns the write that stores items of Dump, which it copies. The
// first piece of a key replaces it.
//
// Without first, a piece may be repeated at any later time and changes nothing,
// provided that the items of a list have their index as a second part.
func LoadCommand(db uint8, key []byte, t Type, expireAt int64, first bool, items [][][]byte) Command {
	args := [][]byte{bytes.Clone(key), wire.AppendBool(wire.AppendUvarints(nil, uint64(t), uint64(expireAt)), first)}
	for _, item := range items {
		args = append(args, AppendItem(nil, item))
	}
	return Command{Op: OpLoad, DB: db, Args: args}
}

// LoadIfExists returns a LoadCommand that does nothing if its key is missing, so that the later
// pieces of an evicted key do not make a part of it. It needs cluster version 6.
func LoadIfExists(load Command) Command {
	load.Args = slices.Clone(load.Args)
	load.Args[1] = wire.AppendBool(slices.Clip(load.Args[1]), true)
	return load
}

// loadSpec has no name that clients could use.
var loadSpec = Spec{Op: OpLoad, Version: version.V2, Name: "load", Arity: -3, Flags: FlagsGrow | FlagWakes, Keys: OneKey, Run: (*Stage).load}

// TextBadItem refuses a LoadCommand.
const TextBadItem = "ERR malformed item in a piece of a key"

func (s *Stage) load() Reply {
	c := s.OpenAny(s.DB, s.Args[0])
	r := wire.NewReader(s.Args[1])
	t, expireAt, first := Type(r.Int(int(typeEnd-1))), s.ToLog(int64(r.Uvarint())), r.Bool()
	ifExists := s.Version >= version.Caches && r.Len() > 0 && r.Bool()
	if r.Close() != nil || t == Paged && s.Limits.String.Bytes <= MaxValue || expireAt < 0 || len(s.Args[0]) > MaxKey {
		return s.Fail(TextBadItem)
	}
	if ifExists && !c.Exists() {
		return ReplyOK
	}
	expired := Expired(Value{ExpireAt: expireAt}, s.Now)
	if first || expired {
		c.Clear()
	}
	c = s.Open(s.Args[0], t)
	if c.ExpireAt = expireAt; first && !expired {
		c.Notify(EventRestore)
	}
	maxPart := s.Limits.Value.Bytes
	if t != String && s.Version >= version.LongValues {
		maxPart = s.Limits.Element.Bytes
	}
	if !expired {
		c.loadItems(itemCodecs[t], s.Args[2:], maxPart)
	}
	if !first && !expired && c.dirty && s.Version >= version.Feeds { // Without an event, a feed's reader could keep half of the key.
		c.Notify(EventPiece)
	}
	return ReplyOK
}

func (c *Collection) loadItems(codec ItemCodec, args [][]byte, maxPart int) {
	s := c.Stage
	for i := 0; i < len(args) && !s.Failed(); i++ {
		item, ok := readItem(args[i], maxPart)
		if !ok || !codec.Load(c, item) {
			s.Fail(TextBadItem)
		}
		if i == 0 && codec.Append != nil && s.Version >= version.AppendedLoads && !s.Failed() {
			i += codec.Append(c, item, func(yield func([][]byte) bool) {
				for _, arg := range args[1:] {
					if item, ok := readItem(arg, maxPart); !ok || !yield(item) {
						return
					}
				}
			})
		}
	}
}

// AppendItem appends byte strings, each with its length.
func AppendItem(b []byte, item [][]byte) []byte {
	for _, part := range item {
		b = wire.AppendBytes(b, part)
	}
	return b
}

// ReadItem reads what AppendItem wrote; the parts alias arg.
func ReadItem(arg []byte) (item [][]byte, ok bool) { return readItem(arg, MaxLongRow) }

func readItem(arg []byte, maxPart int) (item [][]byte, ok bool) {
	r := wire.NewReader(arg)
	for r.Len() > 0 && r.Err() == nil {
		if item = append(item, r.Bytes()); len(item[len(item)-1]) > maxPart {
			return nil, false
		}
	}
	return item, r.Err() == nil && len(item) > 0
}

func loadString(c *Collection, item [][]byte) bool {
	c.SetData(item[0])
	return len(item) == 1
}
