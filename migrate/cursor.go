package migrate

import (
	"encoding/binary"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// minPlace is the bytes of the smallest Place.
const minPlace = 4

// Phase is which part of a shard a pull is at.
type Phase uint8

const (
	Data  Phase = iota // rows of keys, by hash and key
	Lanes              // the dedup table, by lane

	// Since cluster version 2.
	OtherDatabases // the keys of all databases but 0
	Elements       // the rows of collections
	Cleanup        // the dropped collections
	Counters       // the last ID of a collection
	Transactions   // intents and decisions
	Watches        // the tokens of watched keys

	Databases // the counts and generations of the databases; since cluster version 3
	Feeds     // their list, outboxes and marks; since cluster version 9
	phases

	// CatchUp follows all other phases of a live move: only changes are left.
	CatchUp Phase = 127
)

// hasJournal is set in the encoded phase of a cursor, or status of a shard, that has a journal.
const hasJournal = 0x80

// Cursor is how far the copy of a shard is. It is replicated state of the new
// owner; a chunk names the one it continues. Comparable with ==.
type Cursor struct {
	Num   uint64 // the config of the move
	Phase Phase
	After string // position of the last row taken in this phase, exclusive; "" = from the start

	Journal uint64 // ID of the donor's journal; 0 = the copy is of a frozen shard
	Offset  uint64 // the copy has all changes before this offset of the journal
}

// Begun says whether part of the shard is here.
func (c Cursor) Begun() bool { return c != Cursor{Num: c.Num} }

// Covers says whether the copy has passed a row's place.
func (c Cursor) Covers(p Phase, place []byte) bool {
	return p < c.Phase || p == c.Phase && string(place) <= c.After
}

// Append appends the encoding of c.
func (c Cursor) Append(b []byte) []byte {
	b = binary.AppendUvarint(b, c.Num)
	if c.Journal == 0 {
		return wire.AppendString(append(b, byte(c.Phase)), c.After)
	}
	b = wire.AppendString(append(b, byte(c.Phase)|hasJournal), c.After)
	return binary.AppendUvarint(binary.AppendUvarint(b, c.Journal), c.Offset)
}

// ReadCursor reads what Append wrote. The message it stands in carries the
// version.
func ReadCursor(r *wire.Reader) Cursor {
	c := Cursor{Num: r.Uvarint(), Phase: Phase(r.Byte()), After: r.String()}
	if c.Phase&hasJournal != 0 {
		c.Phase &^= hasJournal
		if c.Journal, c.Offset = r.Uvarint(), r.Uvarint(); c.Journal == 0 {
			r.Fail("cursor of journal 0")
		}
	}
	if c.Phase >= phases && (c.Phase != CatchUp || c.Journal == 0) {
		r.Fail("cursor of phase %d", c.Phase)
	}
	return c
}

// Place is where the copy of a shard goes on.
type Place struct {
	Shard  shard.ID
	Cursor Cursor
}

// AppendPlaces appends the encoding of a list of places.
func AppendPlaces(b []byte, list []Place) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, at := range list {
		b = at.Cursor.Append(binary.AppendUvarint(b, uint64(at.Shard)))
	}
	return b
}

// ReadPlaces reads what AppendPlaces wrote.
func ReadPlaces(r *wire.Reader) (list []Place) {
	n := r.Count(minPlace)
	if n > shard.MaxShards {
		r.Fail("%d places", n)
		return nil
	}
	for range n {
		list = append(list, Place{shard.ReadID(r), ReadCursor(r)})
	}
	return list
}
