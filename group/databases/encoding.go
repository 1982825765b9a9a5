package databases

import (
	"encoding/binary"
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/standby"
	"shardkv/internal/wire"
)

const (
	format    = 1
	formatV5  = 2  // begins with flushes, hints and high databases; since cluster version 5
	formatV6  = 3  // the caches, and then one of the other formats; since cluster version 6
	formatV8  = 4  // the role, and then one of the other formats; since cluster version 8
	maxCursor = 32 // bytes of Table.Sweep

	// lowCounted is where the counting of the low databases ends.
	lowCounted = kv.LowDatabases << hashBits
	// generationBits is what the generation of a low database takes in the encoding.
	generationBits = 4
)

// Size returns about the bytes that Append adds.
func (t *Table) Size() int {
	n := 56 + 9*len(t.Flushed) + len(t.Sweep) + 4*len(t.Flushes.single)
	n += 24 * len(t.Caches.List)
	if t.Role.Term != 0 {
		n += 160
	}
	for range t.High.All() {
		n += 6
	}
	return n
}

// Append appends the encoding of t.
func (t *Table) Append(b []byte) []byte {
	if t.Role.Term != 0 {
		b = t.Role.Append(append(b, formatV8))
	}
	if t.Caches.Num != 0 {
		b = t.Caches.append(append(b, formatV6))
	}
	if t.Flushes.Count == 0 && t.LiveHints == 0 && t.StaleHints == 0 && t.High.Union(t.Waiting.High()) == (kv.DBSet{}) {
		b = append(b, format)
	} else {
		b = wire.AppendUvarints(t.Flushes.append(append(b, formatV5)), t.LiveHints, t.StaleHints)
		b = t.appendHigh(b)
	}
	var packed, counted uint64
	for db := range uint8(kv.LowDatabases) {
		packed |= uint64(t.Generations.Prefix(db).Generation) << (generationBits * db)
		if t.Keys(db) != 0 {
			counted |= 1 << db
		}
	}
	b = wire.AppendUvarints(b, packed, lowCounted-min(t.Counted, lowCounted), uint64(t.CountUntil), counted)
	for db := range (kv.DBSet{counted}).All() {
		b = binary.AppendVarint(b, t.Keys(db))
	}
	b = binary.AppendUvarint(b, uint64(len(t.Flushed)))
	for _, f := range t.Flushed {
		b = binary.AppendUvarint(f.Prefix.Append(b), f.From)
	}
	b = wire.AppendBool(wire.AppendBytes(b, t.Sweep), t.HadHints)
	b = binary.AppendUvarint(b, t.Waiting[0]&math.MaxUint16)
	return binary.AppendVarint(b, t.WaitUntil)
}

func (t *Table) appendHigh(b []byte) []byte {
	waiting := t.Waiting.High()
	b = wire.AppendUvarints(b, waiting[:]...)
	b = wire.AppendUvarints(b, t.High[:]...)
	for db := range t.High.All() {
		b = binary.AppendVarint(append(b, t.Generations.Prefix(db).Generation), t.Keys(db))
	}
	var uncounted uint64
	if t.Counted > lowCounted {
		uncounted = AllCounted - t.Counted
	}
	return binary.AppendUvarint(b, uncounted)
}

// readHigh returns Counted as it is once the low databases are counted.
func (t *Table) readHigh(r *wire.Reader) (counted uint64) {
	t.Waiting = readHighSet(r)
	t.High = readHighSet(r)
	for db := range t.High.All() {
		t.Generations = t.Generations.With(Prefix{db, uint8(r.Int(generations - 1))})
		t.AddKeys(db, r.Varint())
	}
	return AllCounted - uint64(r.Int(AllCounted-lowCounted-1<<hashBits))
}

func readHighSet(r *wire.Reader) kv.DBSet {
	return kv.DBSet{r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()}.High()
}

// Decode decodes what Append wrote. The table shares no memory with data.
func Decode(data []byte) (*Table, error) {
	r := wire.NewReader(data)
	t := &Table{Counted: AllCounted}
	if len(data) > 0 && data[0] == formatV8 {
		r.Byte()
		t.Role = standby.ReadState(r)
		data = data[len(data)-r.Len():]
	}
	if len(data) > 0 && data[0] == formatV6 {
		r.Byte()
		t.Caches = readCaches(r)
		data = data[len(data)-r.Len():]
	}
	if len(data) > 0 && data[0] == formatV5 {
		r.Byte()
		t.Flushes, t.LiveHints, t.StaleHints = readFlushes(r), r.Uvarint(), r.Uvarint()
		t.Counted = t.readHigh(r)
	} else {
		r.Version(format, "table of databases")
	}
	packed := r.Uvarint()
	for db := range uint8(kv.LowDatabases) {
		t.Generations = t.Generations.With(Prefix{db, uint8(packed>>(generationBits*db)) % generations})
	}
	if uncounted := r.Int(lowCounted); uncounted > 0 {
		t.Counted = lowCounted - uint64(uncounted)
	}
	t.CountUntil = int64(r.Uvarint())
	for db := range (kv.DBSet{uint64(r.Int(math.MaxUint16))}).All() {
		t.AddKeys(db, r.Varint())
	}
	for range r.Count(2) {
		f := Flushed{readPrefix(r), r.Uvarint()}
		t.Flushed = append(t.Flushed, f)
		if t.Generations.Live(f.Prefix) {
			r.Fail("prefix %v is both flushed and in use", f.Prefix)
		}
	}
	t.Sweep, t.HadHints = slices.Clone(r.Bytes()), r.Bool()
	t.Waiting[0] |= uint64(r.Int(math.MaxUint16))
	t.WaitUntil = r.Varint()
	if len(t.Sweep) > maxCursor {
		r.Fail("swept up to %x", t.Sweep)
	}
	return t, r.Close()
}
