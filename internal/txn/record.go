package txn

import (
	"encoding/binary"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// The first byte of an encoded Record.
const (
	recordVersion = 1
	recordWithIDs = 2 // since cluster version 3
)

// readableBytes bounds the intents that queries read through, since each builds its own overlay.
const readableBytes = 256 << 10

// Record is what a shard keeps of an unfinished transaction. An intent is its Prepare,
// and a decision is its Commit without the Ops. It never changes.
type Record struct {
	Step
	Time int64 // log time at which it was stored, ms
	// FirstID plus the index of an op is the ID for the op's collection, should it need one.
	// It is 0 in a decision, and before cluster version 3.
	FirstID uint64
	Bytes   int // of its encoding
}

// CollectionID returns the ID that is reserved for an op, or 0.
func (rec *Record) CollectionID(op int) uint64 {
	if rec.FirstID == 0 {
		return 0
	}
	return rec.FirstID + uint64(op)
}

// Readable says whether queries can tell what Apply will make of an intent's keys.
func (rec *Record) Readable() bool { return rec.FirstID != 0 && rec.Bytes <= readableBytes }

// IsHold says whether the record is a hold, which locks keys but never writes them.
func (rec *Record) IsHold() bool { return rec.Link == Hold || rec.Link == PatternHold }

// IsIntent says whether the record has writes or locks of a transaction that may commit.
func (rec *Record) IsIntent() bool { return rec.Kind == Prepare && !rec.IsHold() }

// omitted stands for the writes that locksOnly drops.
var omitted = new(kv.Write)

// locksOnly returns a copy without the writes, which shares no memory with the encoding.
func (rec *Record) locksOnly() *Record {
	locks := *rec
	locks.Ops = make([]Op, len(rec.Ops))
	for i, op := range rec.Ops {
		locks.Ops[i] = Op{Key: op.Key, Until: op.Until}
		if op.Exclusive() {
			locks.Ops[i].Write = omitted
		}
	}
	return &locks
}

// Encode returns the encoding of rec.
func (rec *Record) Encode() []byte {
	b := append(make([]byte, 0, 24+rec.Size()), recordVersion)
	if rec.FirstID != 0 {
		b = binary.AppendUvarint(append(b[:0], recordWithIDs), rec.FirstID)
	}
	return rec.Step.Append(binary.AppendVarint(b, rec.Time))
}

// DecodeRecord decodes what Encode wrote, and keeps data.
func DecodeRecord(data []byte) (*Record, error) {
	r, rec := wire.NewReader(data), &Record{Bytes: len(data)}
	if len(data) > 0 && data[0] == recordWithIDs {
		r.Byte()
		rec.FirstID = r.Uvarint()
	} else {
		r.Version(recordVersion, "transaction record")
	}
	rec.Time, rec.Step = r.Varint(), ReadStep(r)
	return rec, r.Close()
}
