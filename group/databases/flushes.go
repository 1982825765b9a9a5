package databases

import (
	"encoding/binary"
	"slices"

	"shardkv/internal/wire"
)

// Flushes numbers the flushes of a shard, and knows the last one of each database.
type Flushes struct {
	Count  uint64
	all    uint64      // the last flush of all databases
	single []lastFlush // of one database, after that
}

type lastFlush struct {
	db     uint8
	number uint64
}

// Since says whether a database, or any, may have been flushed after the first so many flushes.
// A shard that has lost data may have fewer than that.
func (f *Flushes) Since(count uint64, db uint8, anyDB bool) bool {
	if anyDB || count > f.Count {
		return count != f.Count
	}
	return f.all > count || slices.ContainsFunc(f.single, func(l lastFlush) bool { return l.db == db && l.number > count })
}

// Add counts a flush of one database or of all.
func (f *Flushes) Add(db uint8, all bool) {
	f.Count++
	if all {
		f.all = f.Count
		f.single = nil
		return
	}
	f.single = slices.DeleteFunc(f.single, func(l lastFlush) bool { return l.db == db })
	f.single = append(f.single, lastFlush{db, f.Count})
}

func (f *Flushes) append(b []byte) []byte {
	b = wire.AppendUvarints(b, f.Count, f.all, uint64(len(f.single)))
	for _, l := range f.single {
		b = binary.AppendUvarint(append(b, l.db), l.number)
	}
	return b
}

func readFlushes(r *wire.Reader) Flushes {
	f := Flushes{Count: r.Uvarint(), all: r.Uvarint()}
	for range r.Count(2) {
		f.single = append(f.single, lastFlush{r.Byte(), r.Uvarint()})
	}
	return f
}
