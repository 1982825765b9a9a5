package kv

import (
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// The ops of a standby. Clients cannot name them. Package machine executes the first two, which have no keys.
const (
	OpSetRole Op = 245
	OpGetRole Op = 246
	OpApply   Op = 247
)

// TextStandby answers a client's command at a closed shard.
const TextStandby = "READONLY this cluster is a standby, and serves no data: use the primary"

// TextUnconfirmed takes its place at a primary that was down as a whole.
const TextUnconfirmed = "READONLY this cluster was down, and serves no data until it knows that its standby was not promoted: see shardkv status"

// TextStaleTerm refuses a command of a standby whose term is not that of its shard.
const TextStaleTerm = "ERR another command has changed the standby meanwhile"

// The replies to an ApplyCommand.
const (
	ApplyDone = iota
	ApplyMore // it has done a part of its work, and must be repeated
)

// Piece is a record of a restore point. The pieces of a key may be repeated in order, from any of them on.
type Piece struct {
	Type     Type
	ExpireAt int64
	First    bool // it replaces the key, or without items deletes it
	// Sorted says that each item begins with its sort key. A sort key alone removes an item.
	Sorted bool
}

// KeepsSortKeys says whether the items of a type do not determine how they are stored.
func (t Type) KeepsSortKeys() bool { return t == String || itemCodecs[t].Put != nil }

// ApplyCommand returns the write that stores a piece at a standby in a term.
func ApplyCommand(term uint64, db uint8, key []byte, p Piece, items [][][]byte) Command {
	header := wire.AppendUvarints(nil, term, uint64(p.Type), uint64(p.ExpireAt))
	args := append(make([][]byte, 0, 2+len(items)), key, wire.AppendBool(wire.AppendBool(header, p.First), p.Sorted))
	for _, item := range items {
		args = append(args, AppendItem(nil, item))
	}
	return Command{Op: OpApply, DB: db, Args: args}
}

// Term returns that of an ApplyCommand.
func (c Command) Term() uint64 { return wire.NewReader(c.Args[1]).Uvarint() }

func readPiece(header []byte) (p Piece, ok bool) {
	r := wire.NewReader(header)
	r.Uvarint() // the term
	p = Piece{Type: Type(r.Int(int(typeEnd - 1))), ExpireAt: int64(r.Uvarint()), First: r.Bool(), Sorted: r.Bool()}
	return p, r.Close() == nil && p.ExpireAt >= 0
}

// keepsRow says whether a command stores a string in one row, however long. A string that was saved
// without a sort key must not get a single page, or a later point would patch a copy that cannot be patched.
func (x *call) keepsRow() bool {
	if x.Op != OpApply {
		return false
	}
	p, _ := readPiece(x.Args[1])
	return !p.Sorted
}

func standbySpecs() []Spec {
	refuse := read(func(call) Reply { return ErrorReply("ERR a role needs a shard") })
	return []Spec{
		{Op: OpSetRole, Version: version.Standby, Name: "setrole", Arity: 2, Flags: FlagWrite | FlagInternal, exec: refuse, Alone: Command.IsWrite},
		{Op: OpGetRole, Version: version.Standby, Name: "getrole", Arity: 1, Flags: FlagFast | FlagInternal, exec: refuse},
		{Op: OpApply, Version: version.Standby, Name: "apply", Arity: -3, Flags: FlagsGrow | FlagInternal, Keys: OneKey, Run: (*Stage).apply},
	}
}

func (s *Stage) apply() Reply {
	key, items := s.Args[0], s.Args[2:]
	p, ok := readPiece(s.Args[1])
	p.ExpireAt = s.ToLog(p.ExpireAt)
	switch {
	case !ok || len(key) > MaxKey:
		return s.Fail(TextBadItem)
	case p.First && len(items) == 0:
		s.room = s.remove(key)
	case p.First && p.Type == String:
		s.applyString(key, p, items[0])
	default:
		return s.applyItems(key, p, items)
	}
	return IntReply(ApplyDone)
}

// applyString writes without a lookup, as SET does.
func (s *Stage) applyString(key []byte, p Piece, encoded []byte) {
	item, ok := readItem(encoded, MaxValue)
	if ok && p.Sorted {
		item = item[1:]
	}
	if len(item) != 1 {
		s.Fail(TextBadItem)
		return
	}
	s.room = s.put(key, item[0], p.ExpireAt)
}

func (s *Stage) applyItems(key []byte, p Piece, items [][]byte) Reply {
	s.Trims()
	if p.First {
		s.Replace(key, p.Type)
	}
	c, codec := s.Open(key, p.Type), itemCodecs[p.Type]
	done := true
	if !p.Sorted && codec.Put == nil {
		c.loadItems(codec, items, MaxLongRow)
	} else {
		for i := 0; i < len(items) && done && !s.Failed(); i++ {
			done = c.applyItem(codec, items[i], p.Sorted)
		}
	}
	if c.Exists() {
		c.ExpireAt = p.ExpireAt
		c.dirty = true
		if codec.Patched != nil {
			codec.Patched(c)
		}
	}
	if !done {
		return IntReply(ApplyMore)
	}
	return IntReply(ApplyDone)
}

// applyItem returns false if a removal is unfinished.
func (c *Collection) applyItem(codec ItemCodec, encoded []byte, sorted bool) (done bool) {
	item, ok := ReadItem(encoded)
	var sub []byte
	if ok && sorted {
		sub, item = item[0], item[1:]
	}
	switch {
	case len(item) > 0 && codec.Put != nil:
		ok = codec.Put(c, sub, item)
	case len(item) > 0:
		ok = codec.Load(c, item)
	case len(sub) > 0 && codec.Remove != nil:
		return c.removeItem(codec, sub)
	}
	if !ok {
		c.Stage.Fail(TextBadItem)
	}
	return true
}

func (c *Collection) removeItem(codec ItemCodec, sub []byte) (done bool) {
	value, found := c.Get(sub)
	if !found {
		return true
	}
	done = codec.Remove(c, sub, value)
	if !c.Exists() { // Later items begin a new collection, without the rows of an index.
		c.Clear()
	}
	return done
}

// putPage keeps the size of the source's pages, which the sort key of any page but the first shows.
func putPage(c *Collection, sub []byte, item [][]byte) bool {
	offset, ok := ParseInt(item[0])
	if !ok || len(item) != 2 || len(item[1]) == 0 || offset < 0 || offset > MaxString-int64(len(item[1])) {
		return false
	}
	page := item[1]
	size := max(c.StringSize(), offset+int64(len(page)))
	if sub == nil {
		c.setSize(size)
		c.writePages(offset, page)
		return true
	}
	if len(sub) != pageSubLen {
		return false
	}
	c.setSize(size)
	if len(page) > smallPageBytes || c.pageOffset(sub) != offset {
		c.SetData(wire.AppendUvarints(nil, uint64(size)))
	}
	if old, found := c.Get(sub); found {
		c.Update(sub, old, page)
	} else {
		c.Insert(sub, page)
		c.Len++
	}
	return c.pageOffset(sub) == offset && c.isPage(sub, page)
}

func removePage(c *Collection, sub, page []byte) bool {
	c.Remove(sub, page)
	c.Len--
	return true
}

// fitSize ends a string with its last page. A string shrinks if a recovery has undone a write.
func fitSize(c *Collection) {
	c.Scan(Range{Reverse: true, Hint: 1}, func(sub, page []byte) bool {
		if !c.TooShort(sub, pageSubLen) {
			c.setSize(c.pageOffset(sub) + int64(len(page)))
		}
		return false
	})
}
