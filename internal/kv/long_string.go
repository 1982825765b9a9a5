package kv

import (
	"encoding/binary"

	"shardkv/internal/version"
)

// From cluster version 3 on, a string beyond MaxValue is a collection of type Paged. Its header
// has its size, and a row has a page under its number. Missing bytes are zeros, but the last
// byte is always stored.
//
// From version 4 on, new pages are smaller, which the header says in a byte behind the size. A
// string beyond maxUnpaged also becomes Paged once a part of it is written, or often read. One that
// is only used whole stays in one row, which is faster to read and to replace: see single_page.go.
const (
	MaxString = 64 << 20

	// These are part of the format.
	PageBytes      = 16 << 10
	smallPageBytes = PageBytes / 4
	smallPagesMark = 1
	maxUnpaged     = 20 << 10 // more than any HyperLogLog or number

	bitWindow = 16 * PageBytes // that BITCOUNT, BITPOS and a comparison hold at once

	// One in so many reads of a part asks for pages, so that a single look rarely rewrites a string.
	readsPerPaging = 32
)

// IsString says whether clients see the value as a string.
func (v Value) IsString() bool { return v.Type == String || v.Type == Paged }

// StringSize returns the length of a string.
func (v Value) StringSize() int64 {
	if v.Type == String {
		return int64(len(v.Data))
	}
	size, _ := binary.Uvarint(v.Data)
	return int64(min(size, MaxString))
}

const pageSubLen = 4

func pageSub(page int64) []byte { return binary.BigEndian.AppendUint32(nil, uint32(page)) }

// PageSize returns the bytes in a full page of a Paged string.
func (v Value) PageSize() int64 {
	if v.IsSinglePage() {
		return v.StringSize()
	}
	if _, n := binary.Uvarint(v.Data); n > 0 && n < len(v.Data) {
		return smallPageBytes
	}
	return PageBytes
}

func (v Value) pageOffset(sub []byte) int64 {
	return int64(binary.BigEndian.Uint32(sub)) * v.PageSize()
}

// setSize writes the header of a Paged string. The first one decides the size of its pages.
func (c *Collection) setSize(size int64) {
	header := binary.AppendUvarint(nil, uint64(size))
	if c.PageSize() == smallPageBytes || len(c.Data) == 0 && c.Stage.Version >= version.SmallPages {
		header = append(header, smallPagesMark)
	}
	c.SetData(header)
}

// staysInRow says whether a string is one row after a write of n bytes at an offset.
func (x call) staysInRow(old Value, offset int64, n int) bool {
	size := max(old.StringSize(), offset+int64(n))
	if old.Type != String || size > MaxValue {
		return false
	}
	return x.Version < version.SmallPages || size <= maxUnpaged || size == int64(n)
}

// UsesWhole says whether a command that uses so many places of a string, and makes it at least
// size bytes long, should read and write it once as a whole.
func (c *Collection) UsesWhole(places int, size int64) bool {
	size = max(size, c.StringSize())
	if c.Stage.Version >= version.SmallPages && size <= min(int64(places)*smallPageBytes, MaxValue) {
		return true
	}
	return c.Stage.staysInRow(c.Value, size, 0)
}

// isLongRow says whether v is a string in one row that upkeep would divide into pages.
func (v Value) isLongRow() bool { return v.Type == String && len(v.Data) > maxUnpaged }

// WantsPages says whether a read that gave a reply should be followed by an UpkeepCommand, because
// it had to fetch a long row for a small part of it. That needs cluster version 4.
func (c Command) WantsPages(view View, reply Reply) bool {
	if c.Seed%readsPerPaging != 0 || reply.Kind == Error || len(reply.Data) > smallPageBytes {
		return false
	}
	switch c.Name() {
	case "getbit", "getrange", "substr", "strlen", "bitfield_ro":
		v, _ := view.Get(c.DB, c.Args[0])
		return v.isLongRow() || v.IsSinglePage() && c.Op != OpStrLen
	}
	return false
}

// OpenString is Open for a string of any size, which ReadAt and WriteAt reach.
func (s *Stage) OpenString(key []byte) *Collection {
	if c := s.OpenAny(s.DB, key); c.Exists() && c.Type == Paged {
		return c
	}
	return s.Open(key, String)
}

// ReadAt returns the bytes of a string from one offset to before another, as far as it has them.
// They must not be changed. If the command fails, there are none.
func (c *Collection) ReadAt(from, to int64) []byte {
	to = min(to, c.StringSize())
	if from >= to {
		return nil
	} else if c.Type == String {
		return c.Data[from:to]
	}
	s, size, pageSize := c.Stage, int(to-from), c.PageSize()
	first, end := from/pageSize, (to-1)/pageSize+1
	if end == first+1 && s.Version >= version.SmallPages { // a Budget counts a lookup differently
		return c.readPage(first, int(from%pageSize), size)
	}
	s.scanned += size // missing pages take memory too
	c.CountRead(nil, nil)
	if s.scanned -= size; s.Failed() {
		return nil
	}
	data := make([]byte, size)
	c.Scan(Range{From: pageSub(first), To: pageSub(end), Hint: int(end - first)}, func(sub, page []byte) bool {
		if c.TooShort(sub, pageSubLen) {
			return false
		}
		at := c.pageOffset(sub) - from
		copy(data[max(at, 0):], page[min(max(-at, 0), int64(len(page))):])
		return true
	})
	if s.Failed() {
		return nil
	}
	return data
}

// readPage is ReadAt within one page. Unlike a scan, a lookup skips most tables of the store.
func (c *Collection) readPage(number int64, offset, size int) []byte {
	page, _ := c.Get(pageSub(number))
	if c.Stage.Failed() {
		return nil
	}
	data := make([]byte, size)
	copy(data, page[min(offset, len(page)):])
	return data
}

// WriteAt puts bytes into a string, which becomes Paged if it must. It may keep data.
func (c *Collection) WriteAt(offset int64, data []byte) {
	size := max(c.StringSize(), offset+int64(len(data)))
	if most := c.Stage.Limits.String; size > int64(most.Bytes) {
		c.Stage.Fail(most.Text)
		return
	}
	if c.Stage.staysInRow(c.Value, offset, len(data)) {
		c.SetData(patched(c.Data, int(offset), data))
		return
	}
	if c.Type == String {
		c.divideIntoPages()
	}
	c.setSize(size)
	c.writePages(offset, data)
}

// divideIntoPages turns a string in one row into a Paged one.
func (c *Collection) divideIntoPages() {
	old := c.Value
	c.Clear()
	c.Type, c.ExpireAt = Paged, old.ExpireAt
	c.setSize(old.StringSize())
	c.writePages(0, old.Data)
}

func (c *Collection) writePages(offset int64, data []byte) {
	pageSize := c.PageSize()
	for len(data) > 0 && !c.Stage.Failed() {
		sub, at := pageSub(offset/pageSize), int(offset%pageSize)
		n := min(len(data), int(pageSize)-at)
		if old, found := c.Get(sub); found {
			c.Update(sub, old, patched(old, at, data[:n]))
		} else {
			c.Insert(sub, patched(nil, at, data[:n]))
			c.Len++
		}
		offset, data = offset+int64(n), data[n:]
	}
}

// patched returns old with data at an offset. It changes neither, since they belong to others.
func patched(old []byte, offset int, data []byte) []byte {
	if offset == 0 && len(data) >= len(old) {
		return data
	}
	whole := make([]byte, max(len(old), offset+len(data)))
	copy(whole, old)
	copy(whole[offset:], data)
	return whole
}

// openString opens a string that a handler without a Stage has looked up.
func (x call) openString(key []byte, v Value) *Collection {
	s := x.stage(x.command())
	v, ok := x.inlined(x.DB, key, v)
	if !ok {
		s.Fail(TextTorn)
	}
	return &Collection{Stage: s, pending: pending{Value: v, stored: v, db: x.DB, Key: key}, present: true}
}

// slice returns bytes of a string as a reply.
func (x call) slice(key []byte, v Value, from, to int64) Reply {
	if v.Type == String {
		return BulkReply(v.Data[from:to])
	}
	most := x.Limits.Reply
	if x.command().IsWrite() {
		most = x.Limits.WriteReply
	}
	if to-from > int64(most.Bytes-ReplyOverhead) {
		return ErrorReply(most.Text)
	}
	c := x.openString(key, v)
	if data := c.ReadAt(from, to); !c.Stage.Failed() {
		return BulkReply(data)
	}
	return ErrorReply(c.Stage.err)
}

// whole returns a string as a reply.
func (x call) whole(key []byte, v Value) Reply { return x.slice(key, v, 0, v.StringSize()) }

// patch writes bytes into a string, and answers with reply unless that fails.
func (x call) patch(key []byte, old Value, offset int64, data []byte, reply Reply) (Reply, []Write) {
	if x.staysInRow(old, offset, len(data)) {
		return reply, x.put(key, patched(old.Data, int(offset), data), old.ExpireAt)
	}
	c := x.openString(key, old)
	if c.WriteAt(offset, data); c.Stage.Failed() {
		return ErrorReply(c.Stage.err), nil
	}
	c.events = x.Op.Spec().Event.list()
	return reply, append(x.room, c.write())
}

// pageLongStrings turns the long strings that a command in a transaction has set into pages.
func (x call) pageLongStrings(reply Reply, writes []Write) (Reply, []Write) {
	for i, w := range writes {
		if len(w.Value.Data) <= MaxValue {
			continue
		}
		x.room = nil
		outcome, paged := x.patch(w.Key, Value{ExpireAt: w.Value.ExpireAt}, 0, w.Value.Data, ReplyOK)
		if outcome.Kind == Error {
			return outcome, nil
		}
		writes[i] = setEvents(paged, w.Events...)[0]
	}
	return reply, writes
}

// longArgument says whether a command on strings has a value that only pages can hold.
func (c Command) longArgument() bool {
	s := c.Op.Spec()
	if s.value > 0 {
		return s.value < len(c.Args) && len(c.Args[s.value]) > MaxValue
	}
	pairs := c.pairs()
	for i := 1; i < len(pairs); i += 2 {
		if len(pairs[i]) > MaxValue {
			return true
		}
	}
	return false
}

// PassesRow says whether the arguments alone make a value longer than a row. Older releases refuse such a command.
func (c Command) PassesRow() bool {
	text := ""
	if c.Op == OpSetRange && len(c.Args) == 3 {
		_, text = parseOffset(c, limitsV2.String)
	} else if c.Op == OpSetBit && len(c.Args) == 3 {
		_, text = parseSetBit(c, limitsV2.String)
	} else if s := c.Op.Spec(); s.Name == "bitfield" && len(c.Args) > 0 {
		dry := c.Parser()
		dry.Limits = &limitsV2
		s.Run(dry)
		text = dry.err
	}
	return text == TextValueSize || c.longArgument() || c.longElement()
}

// pagedItems is the ItemCodec of Paged. An item is an offset in decimal, and the bytes there.
// A single page is the item of a String, so that backups do not depend on the cluster version.
var pagedItems = ItemCodec{
	Put: putPage, Remove: removePage, Patched: fitSize,
	Dump: func(c *Collection, sub, page []byte) [][]byte {
		if !c.isPage(sub, page) {
			return c.Malformed()
		}
		if c.IsSinglePage() {
			return [][]byte{page}
		}
		return [][]byte{IntText(c.pageOffset(sub)), page}
	},
	Load: func(c *Collection, item [][]byte) bool {
		offset, ok := ParseInt(item[0])
		if ok = ok && len(item) == 2 && len(item[1]) > 0 && offset >= 0 && offset < MaxString; ok {
			c.WriteAt(offset, item[1])
		}
		return ok
	},
}

func init() { RegisterItems(Paged, pagedItems) }
