package rdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"shardkv/internal/kv"
)

// MaxPending bounds the pending entries of a stream, and likewise its groups and their consumers.
const MaxPending = 2_000_000

// ErrManyPending is the error for a stream beyond MaxPending.
var ErrManyPending = fmt.Errorf("it has more than %d pending entries, consumers or groups", MaxPending)

// The flags of an entry.
const (
	entryDeleted    = 1
	entrySameFields = 2 // as those at the start of its node
)

const idBytes = 16

type streamID struct{ ms, seq uint64 }

func (id streamID) compare(o streamID) int {
	return cmp.Or(cmp.Compare(id.ms, o.ms), cmp.Compare(id.seq, o.seq))
}

func (id streamID) text() []byte {
	return strconv.AppendUint(append(strconv.AppendUint(nil, id.ms, 10), '-'), id.seq, 10)
}

func parseID(text []byte) (id streamID) {
	ms, seq, _ := bytes.Cut(text, []byte("-"))
	id.ms, _ = strconv.ParseUint(string(ms), 10, 64)
	id.seq, _ = strconv.ParseUint(string(seq), 10, 64)
	return id
}

func (id streamID) appendRaw(b []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, id.ms), id.seq)
}

func (in *input) rawID() streamID {
	b := in.take(idBytes)
	return streamID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

func (in *input) id() streamID { return streamID{in.length(), in.length()} }

type streamDecoder struct {
	*decoder
	encoding byte
	oldest   streamID
	newest   streamID // of the entries so far
	last     streamID // that was ever added
	entries  int64
	pending  uint64
}

func (d *decoder) stream(encoding byte) {
	d.Type = kv.Stream
	s := streamDecoder{decoder: d, encoding: encoding}
	for range s.length() {
		s.node()
	}
	s.header()
	groups := names{}
	for range s.length() {
		s.group(s.name(groups))
	}
	if encoding >= streamProducers {
		s.skipProducers()
	}
}

// node reads a listpack of entries, whose ids and fields are relative to its start.
func (s *streamDecoder) node() {
	key := s.openString()
	require(key.left == idBytes, "a stream's node has no id")
	base, p := key.rawID(), s.openPacked(false)
	live, deleted, width := p.integer(), p.integer(), p.integer()
	shared := s.appendParts(nil, p, width, nil)
	require(p.integer() == 0, "a stream's node has a wrong number of fields")
	for p.more() {
		start := p.read
		flags := p.integer()
		id := streamID{base.ms + uint64(p.integer()), base.seq + uint64(p.integer())}
		clear(s.item) // or the end of a wider entry would stay in memory
		s.item = append(s.item[:0], []byte("entry"), id.text())
		if flags&entrySameFields != 0 {
			s.item = s.appendParts(s.item, p, width, shared)
		} else {
			s.item = s.appendParts(s.item, p, 2*p.integer(), nil)
		}
		elements := int64(p.read - start)
		require(p.integer() == elements, "a stream's entry has a wrong length")
		if flags&entryDeleted != 0 {
			deleted--
			s.expand(kv.RowOverhead + uint64(elements)*kv.ReplyOverhead) // It takes as long to read as a live one.
		} else {
			live--
			s.entry(id)
		}
	}
	require(live == 0 && deleted == 0, "a stream's node has a wrong number of entries")
}

// appendParts appends count elements, each after its field if there are fields. It leaves out those
// that are too many or too large for an entry.
func (s *streamDecoder) appendParts(parts [][]byte, p *packed, count int64, fields [][]byte) [][]byte {
	require(count >= 0, "a stream's entry has a wrong length")
	kept := min(uint64(count), p.left, kv.MaxLongRow/kv.ReplyOverhead)
	s.holdItem(kept * partMemory)
	parts = slices.Grow(parts, int(kept)+len(fields))
	var size uint64
	for i := range count {
		part := p.element()
		size += uint64(len(part)) + kv.ReplyOverhead
		if size > kv.MaxLongRow {
			s.expand(kv.ReplyOverhead)
			continue
		}
		s.holdItem(kept*partMemory + itemCopies*size)
		if i < int64(len(fields)) {
			parts = append(parts, fields[i])
		}
		parts = append(parts, part)
	}
	s.fits("entry", size, kv.MaxLongRow)
	return parts
}

// entry emits the item that node has built.
func (s *streamDecoder) entry(id streamID) {
	require(id.compare(s.newest) > 0, "a stream's entries are out of order")
	require(len(s.item) > 2 || s.refusal != nil, "a stream's entry has no fields")
	if s.entries == 0 {
		s.oldest = id
	}
	s.newest = id
	s.entries++
	s.emit(s.item...)
}

func (s *streamDecoder) header() {
	length, last := int64(s.length()), s.id()
	added, maxDeleted := length, streamID{}
	if s.encoding >= streamCounters {
		s.id() // that of the first entry
		maxDeleted, added = s.id(), int64(s.length())
	}
	require(length == s.entries && added >= length && last.compare(s.newest) >= 0, "a stream's counters contradict its entries")
	s.last = last
	s.emit([]byte("stream"), last.text(), maxDeleted.text(), kv.IntText(added))
}

// entriesUpTo returns how many entries a group has read, or -1 if that is unknown. A stream of Redis 5
// or 6 has no counters, so Redis takes its present entries for all that were ever added.
func (s *streamDecoder) entriesUpTo(id streamID) int64 {
	switch {
	case s.entries == 0:
		return 0
	case id == s.last:
		return s.entries
	case id == s.oldest:
		return 1
	case id.compare(s.oldest) < 0:
		return 0
	}
	return -1
}

// names has the checksums of a stream's groups, or of a group's consumers.
type names map[uint64]bool

func (s *streamDecoder) name(seen names) []byte {
	name := s.element()
	if len(seen) == MaxPending {
		s.refuse(ErrManyPending)
	}
	if s.refusal == nil {
		sum := checksum(^uint64(0), name)
		require(!seen[sum], "a group or consumer occurs twice")
		s.hold(nameMemory)
		seen[sum] = true
	}
	return name
}

// delivery is a pending entry.
type delivery struct {
	id          streamID
	time, count int64
}

// assigned replaces the count of a delivery once its consumer is known.
const assigned = -1

func (s *streamDecoder) group(name []byte) {
	last := s.id()
	read := s.entriesUpTo(last)
	if s.encoding >= streamCounters {
		read = int64(s.length())
	}
	require(read >= -1, "a group has read a negative number of entries")
	s.emit([]byte("group"), name, last.text(), kv.IntText(read))
	deliveries, consumers := s.deliveries(), names{}
	for range s.length() {
		consumer, seen := s.name(consumers), s.signed(8)
		active := seen
		if s.encoding >= streamActiveTimes {
			active = s.signed(8)
		}
		s.emit([]byte("consumer"), name, consumer, kv.IntText(seen), kv.IntText(active))
		s.assign(deliveries, name, consumer)
	}
	if s.encoding >= streamReleased { // those that XNACK has released go to a consumer without a name
		s.assign(deliveries, name, nil)
	}
	for _, d := range deliveries {
		require(d.count == assigned || s.refusal != nil, "a pending entry has no consumer")
	}
}

func (s *streamDecoder) deliveries() (all []delivery) {
	const leastBytes = idBytes + 8 + 1
	count := s.length()
	require(count <= s.left/leastBytes, "the data ends too early")
	s.pending += count
	if s.pending > MaxPending {
		s.refuse(ErrManyPending)
	} else {
		s.hold(count * deliveryMemory)
		all = make([]delivery, 0, count)
	}
	for range count {
		d := delivery{s.rawID(), s.signed(8), int64(s.length())}
		require(d.count >= 0, "an entry was delivered a negative number of times")
		if s.refusal == nil {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b delivery) int { return a.id.compare(b.id) })
	return all
}

// assign reads the ids of a consumer's pending entries.
func (s *streamDecoder) assign(deliveries []delivery, group, consumer []byte) {
	for range s.length() {
		i, found := slices.BinarySearchFunc(deliveries, s.rawID(), func(d delivery, id streamID) int { return d.id.compare(id) })
		if s.refusal != nil {
			continue
		}
		require(found && deliveries[i].count != assigned, "a consumer's pending entries contradict its group's")
		d := &deliveries[i]
		s.emit([]byte("pending"), group, d.id.text(), consumer, kv.IntText(d.time), kv.IntText(d.count))
		d.count = assigned
	}
}
