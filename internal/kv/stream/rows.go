package stream

import (
	"bytes"
	"encoding/binary"
	"math"
	"strconv"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// The rows of a stream. Entries come first, and a group before what belongs to it.
//
//	'e' id             fields and values
//	'g' name           a consumer group
//	'm' serial name    a consumer of the group with that serial number
//	'p' serial id      an entry that was delivered and not acknowledged
const (
	streamEntryRow = 'e'
	groupRow       = 'g'
	consumerRow    = 'm'
	deliveryRow    = 'p'
)

type streamID struct{ ms, seq uint64 }

var minID, maxID = streamID{}, streamID{math.MaxUint64, math.MaxUint64}

const textStreamID = "ERR Invalid stream ID specified as stream command argument"

func (id streamID) less(o streamID) bool { return id.ms < o.ms || id.ms == o.ms && id.seq < o.seq }

// next and previous wrap around at maxID and minID.
func (id streamID) next() streamID {
	if id.seq++; id.seq == 0 {
		id.ms++
	}
	return id
}

func (id streamID) previous() streamID {
	if id.seq--; id.seq == math.MaxUint64 {
		id.ms--
	}
	return id
}

func (id streamID) text() []byte {
	return strconv.AppendUint(append(strconv.AppendUint(nil, id.ms, 10), '-'), id.seq, 10)
}

func (id streamID) reply() kv.Reply { return kv.BulkReply(id.text()) }

func (id streamID) sub(prefix ...byte) []byte {
	b := append(make([]byte, 0, len(prefix)+17), prefix...)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, id.ms), id.seq)
}

const idLen = 16

// idOf returns the ID that ends a subkey, or minID if a torn key has too short a one.
func idOf(sub []byte) streamID {
	if len(sub) < idLen {
		return minID
	}
	return streamID{binary.BigEndian.Uint64(sub[len(sub)-idLen:]), binary.BigEndian.Uint64(sub[len(sub)-8:])}
}

func idRange(first, last streamID, prefix ...byte) kv.Range {
	return kv.Range{From: first.sub(prefix...), To: append(last.sub(prefix...), 0)}
}

func readID(r *wire.Reader) streamID { return streamID{r.Uvarint(), r.Uvarint()} }

func laterID(a, b streamID) streamID {
	if a.less(b) {
		return b
	}
	return a
}

// parseID reads "ms-seq", or "ms" with a default for seq.
func parseID(arg []byte, seq uint64) (streamID, bool) {
	parse := func(p []byte) (uint64, error) {
		return strconv.ParseUint(string(bytes.TrimPrefix(p, []byte("+"))), 10, 64)
	}
	before, after, both := bytes.Cut(arg, []byte("-"))
	ms, err := parse(before)
	if both && err == nil {
		seq, err = parse(after)
	}
	return streamID{ms, seq}, err == nil
}

func idArg(s *kv.Stage, arg []byte) streamID {
	id, ok := parseID(arg, 0)
	if !ok {
		s.Fail(textStreamID)
	}
	return id
}

// idBound reads one end of a range, which may be "-", "+" or exclusive.
func idBound(s *kv.Stage, arg []byte, end kv.Side) streamID {
	if kv.IsWord(arg, "-") {
		return minID
	} else if kv.IsWord(arg, "+") {
		return maxID
	}
	arg, exclusive := bytes.CutPrefix(arg, []byte("("))
	seq, edge, step, name := uint64(0), maxID, streamID.next, "start"
	if end == kv.Right {
		seq, edge, step, name = math.MaxUint64, minID, streamID.previous, "end"
	}
	id, ok := parseID(arg, seq)
	switch {
	case !ok:
		s.Fail(textStreamID)
	case exclusive && id == edge:
		s.Fail("ERR invalid " + name + " ID for the interval")
	case exclusive:
		return step(id)
	}
	return id
}

// stream is a collection with its metadata decoded; save writes them back.
type stream struct {
	*kv.Collection
	first      streamID // of the entries; scans begin here, behind the tombstones of trimming
	last       streamID // the highest that was ever added
	maxDeleted streamID
	added      int64
	groups     int64
	serial     uint64 // of the newest group
}

func openStream(s *kv.Stage, key []byte) *stream { return streamOf(s.Open(key, kv.Stream)) }

func streamOf(c *kv.Collection) *stream {
	if len(c.Data) == 0 {
		return &stream{Collection: c}
	}
	r := wire.NewReader(c.Data)
	return &stream{c, readID(r), readID(r), readID(r), int64(r.Uvarint()), int64(r.Uvarint()), r.Uvarint()}
}

func (x *stream) save() {
	x.SetData(wire.AppendUvarints(nil, x.first.ms, x.first.seq, x.last.ms, x.last.seq, x.maxDeleted.ms, x.maxDeleted.seq,
		uint64(x.added), uint64(x.groups), x.serial))
}

// entryFraming is more than what a reply puts around one entry and its key.
const entryFraming = 256

// add stores an entry above all others. It refuses one that XREADGROUP could not deliver.
func (x *stream) add(id streamID, fields [][]byte) {
	value := kv.AppendItem(nil, fields)
	if most := x.Stage.Limits.Element; len(x.Key)+len(value)+len(fields)*kv.ReplyOverhead+entryFraming > most.Bytes {
		x.Stage.Fail(most.Text)
	}
	x.insertEntry(id, value)
}

func (x *stream) insertEntry(id streamID, value []byte) {
	x.Insert(id.sub(streamEntryRow), value)
	if x.Len++; x.Len == 1 {
		x.first = id
	}
}

// entries calls fn for up to count entries from first to last, under the rules of Scan.
func (x *stream) entries(first, last streamID, from kv.Side, count int64, fn func(id streamID, value []byte) bool) {
	if count = min(count, x.Len); count <= 0 || x.last.less(first) {
		return
	}
	r := idRange(laterID(first, x.first), last, streamEntryRow)
	r.Reverse, r.Hint = from == kv.Right, int(count)
	x.Scan(r, func(sub, value []byte) bool {
		count--
		return fn(idOf(sub), value) && count > 0
	})
}

func (x *stream) entryReply(id streamID, value []byte) kv.Reply {
	fields, _ := kv.ReadItem(x.Stage.Keep(value))
	x.Stage.Hold((2 + len(fields)) * (kv.ReplyOverhead - 3)) // value has up to 3 bytes of length for each
	items := make([]kv.Reply, len(fields))
	for i, f := range fields {
		items[i] = kv.BulkReply(f)
	}
	return kv.ArrayOf(id.reply(), kv.ArrayOf(items...))
}

func (x *stream) read(first, last streamID, from kv.Side, count int64) (items []kv.Reply) {
	x.entries(first, last, from, count, func(id streamID, value []byte) bool {
		items = append(items, x.entryReply(id, value))
		return true
	})
	return items
}

// list is read for the end of a reply of any size.
func (x *stream) list(first, last streamID, from kv.Side, count int64) kv.Reply {
	length := func() (n int64) {
		if !x.first.less(first) && !last.less(x.last) {
			return max(min(count, x.Len), 0)
		}
		x.entries(first, last, from, count, func(streamID, []byte) bool { n++; return true })
		return n
	}
	return x.List(kv.Listing{Kind: kv.Array, Most: count, Len: length, Fill: func(add func(kv.Reply)) {
		x.entries(first, last, from, count, func(id streamID, value []byte) bool {
			add(x.entryReply(id, value))
			return true
		})
	}})
}

// nth returns the ID of the nth entry from one end, or minID for an empty stream.
func (x *stream) nth(from kv.Side, n int64) (found streamID) {
	x.entries(minID, maxID, from, n, func(id streamID, _ []byte) bool {
		found = id
		return true
	})
	return found
}

// dropOldest removes n entries. It discards many; before cluster version 3, it copies the rest of
// the stream if that writes less.
func (x *stream) dropOldest(n int64) {
	if n <= 0 {
		return
	}
	if kept := x.Len - n; x.Many(n) {
		x.discardOldest(n)
	} else if kept*(x.Bytes/x.Len+kv.RowOverhead) > n*kv.RowOverhead || n < int64(x.Stage.Limits.Write.Bytes)/kv.RowOverhead/100 {
		x.entries(minID, maxID, kv.Left, n, func(id streamID, value []byte) bool {
			x.Remove(id.sub(streamEntryRow), value)
			x.first = id.next()
			return true
		})
	} else if kept == 0 {
		x.keepFrom([]byte{streamEntryRow + 1})
	} else {
		x.keepFrom(x.nth(kv.Right, kept).sub(streamEntryRow))
	}
	x.Len -= n
	x.first = x.nth(kv.Left, 1)
	x.save()
}

func (x *stream) discardOldest(n int64) {
	var last streamID // of those that go
	if kept := x.Len - n; kept < n {
		last = x.nth(kv.Right, kept+1)
	} else {
		last = x.nth(kv.Left, n)
	}
	x.Discard(idRange(x.first, last, streamEntryRow))
	x.first = last.next()
}

// keepFrom drops all rows below a subkey, however many.
func (x *stream) keepFrom(sub []byte) {
	var kept []kv.Element
	x.Scan(kv.Range{From: sub}, func(sub, value []byte) bool {
		kept = append(kept, kv.Element{Sub: x.Stage.Keep(sub), Value: x.Stage.Keep(value)})
		return true
	})
	x.DropElements()
	x.Bytes = 0
	for _, e := range kept {
		x.Insert(e.Sub, e.Value)
	}
}

// unknownCount is a group's count of read entries when deletions have made it unknowable.
const unknownCount = -1

// hasGapsFrom says whether XDEL may have removed an entry at or above an ID.
func (x *stream) hasGapsFrom(id streamID) bool {
	return x.Len > 0 && x.maxDeleted != minID && !x.maxDeleted.less(laterID(id, x.first))
}

// addedUpTo counts the entries ever added up to an ID, where the header tells that.
func (x *stream) addedUpTo(id streamID) int64 {
	switch {
	case x.added == 0 || id == x.last || x.Len == 0 && id.less(x.last):
		return x.added
	case x.last.less(id) || x.first.less(id) || x.hasGapsFrom(minID):
		return unknownCount
	case id == x.first:
		return x.added - x.Len + 1
	}
	return x.added - x.Len
}
