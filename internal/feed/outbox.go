package feed

import (
	"cmp"

	"shardkv/internal/wire"
)

// State is what an outbox does. Its numbers are part of the log's format.
type State uint8

const (
	Stopped  State = iota // it records nothing, and its blocks wait to be deleted
	Starting              // it records, and its first block has not reached the stream
	Running
)

// Outbox describes the blocks that a shard keeps for a feed until the stream has them.
type Outbox struct {
	ID    uint64 // of the feed
	State State
	// Epoch rises with each start. It follows log time, so as a rule it exceeds that of an outbox
	// that was lost. Its random low bits keep the two apart even if log time was lost too.
	Epoch uint64
	// First and Next are offsets, in bytes: that of the oldest block, and that which the next will get.
	First, Next uint64
}

// Bytes returns the size of the blocks.
func (o *Outbox) Bytes() int64 { return int64(o.Next - o.First) }

// Start begins an epoch of an empty outbox. The entry Start must be its first record.
func (o *Outbox) Start(now int64, random uint16) {
	o.State = Starting
	o.Epoch = max(o.Epoch>>16+1, uint64(now))<<16 | uint64(random)
}

// Confirm takes the stream's mark, which may be of any age, and returns the offset below which the
// blocks may go. A mark that is ahead comes from a lost outbox. The stream would skip the blocks of
// this one, which therefore stops, and starts again above the mark.
func (o *Outbox) Confirm(mark Position) (relayed uint64) {
	switch {
	case mark.Compare(Position{o.Epoch, o.Next}) > 0:
		o.State = Stopped
		o.Epoch = mark.Epoch
	case mark.Epoch == o.Epoch && o.State != Stopped:
		o.State = Running
		return mark.Offset
	}
	return o.First
}

// Append appends the encoding that ReadOutbox reads.
func (o *Outbox) Append(b []byte) []byte {
	return wire.AppendUvarints(b, o.ID, uint64(o.State), o.Epoch, o.First, o.Next)
}

// ReadOutbox reads what Outbox.Append wrote.
func ReadOutbox(r *wire.Reader) Outbox {
	o := Outbox{ID: r.Uvarint(), State: State(r.Int(int(Running))), Epoch: r.Uvarint(), First: r.Uvarint(), Next: r.Uvarint()}
	if o.First > o.Next {
		r.Fail("outbox from %d to %d", o.First, o.Next)
	}
	return o
}

// Position is that of a block among all that a shard has ever had for a feed.
// A mark is the position that a stream expects next of a shard.
type Position struct{ Epoch, Offset uint64 }

// Compare orders positions.
func (p Position) Compare(other Position) int {
	return cmp.Or(cmp.Compare(p.Epoch, other.Epoch), cmp.Compare(p.Offset, other.Offset))
}
