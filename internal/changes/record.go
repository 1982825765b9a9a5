package changes

import (
	"encoding/binary"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// Kind says what a Record reports. Listeners see the first three.
type Kind uint8

const (
	Changed  Kind = iota // a key was written, has expired, or is about to be written by a transaction
	Event                // a keyspace event
	Flushed              // a database of the shard was emptied
	Departed             // the group has stopped serving the shard
	Arrived              // the group has begun to serve it
	Repaired             // shards have changed hands outside a move
	kinds

	// Incomplete says that the entry at hand lacks records. A Ring takes it for a gap, so it is never stored or sent.
	Incomplete Kind = 255
)

// Record is one change.
type Record struct {
	Kind   Kind
	DB     uint8 // Changed, Event, Flushed
	Event  uint8 // Event: its code, below 128
	Shard  shard.ID
	Peer   shard.GID // Departed: the recipient; Arrived: the donor, 0 if the shard is new
	Num    uint64    // Departed, Arrived: the config of the move
	Origin uint64    // Changed: the client that wrote, if it asked to be named
	Key    []byte    // Changed, Event
}

func (r *Record) append(b []byte) []byte {
	b = binary.AppendUvarint(append(b, byte(r.Kind)), uint64(r.Shard))
	switch r.Kind {
	case Changed:
		return wire.AppendBytes(binary.AppendUvarint(append(b, r.DB), r.Origin), r.Key)
	case Event:
		return wire.AppendBytes(append(b, r.DB, r.Event), r.Key)
	case Flushed:
		return append(b, r.DB)
	}
	return wire.AppendUvarints(b, uint64(r.Peer), r.Num)
}

// readRecord returns a record whose key aliases the input.
func readRecord(r *wire.Reader) Record {
	rec := Record{Kind: Kind(r.Byte()), Shard: shard.ReadID(r)}
	switch rec.Kind {
	case Changed:
		rec.DB, rec.Origin, rec.Key = r.Byte(), r.Uvarint(), r.Bytes()
	case Event:
		rec.DB, rec.Event, rec.Key = r.Byte(), r.Byte(), r.Bytes()
	case Flushed:
		rec.DB = r.Byte()
	default:
		rec.Peer, rec.Num = shard.GID(r.Uvarint()), r.Uvarint()
	}
	if rec.Kind >= kinds {
		r.Fail("change of kind %d", rec.Kind)
	}
	return rec
}

// Filter selects records. The zero value selects none that a listener sees.
type Filter struct {
	Keys   bool      // Changed and Flushed
	Events [2]uint64 // a set of event codes
}

// AddEvent selects the events with a code.
func (f *Filter) AddEvent(code uint8) { f.Events[code/64%2] |= 1 << (code % 64) }

// Union selects what either filter does.
func (f Filter) Union(g Filter) Filter {
	return Filter{f.Keys || g.Keys, [2]uint64{f.Events[0] | g.Events[0], f.Events[1] | g.Events[1]}}
}

// Selects says whether a record passes. Those that only a Merger reads always do.
func (f Filter) Selects(r *Record) bool {
	switch r.Kind {
	case Changed, Flushed:
		return f.Keys
	case Event:
		return f.Events[r.Event/64%2]&(1<<(r.Event%64)) != 0
	}
	return true
}
