package feed

import (
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// Run is consecutive blocks of one shard's outbox. Without blocks it tells a mark.
type Run struct {
	Shard shard.ID
	Position
	Blocks []Block
}

// Delivery is what a relay sends to the shard of a stream. The answer is a Delivery of the marks.
type Delivery struct {
	ID   uint64 // of the feed
	Runs []Run
}

// Append appends the encoding that ReadDelivery reads.
func (d Delivery) Append(b []byte) []byte {
	b = wire.AppendUvarints(b, d.ID, uint64(len(d.Runs)))
	for _, run := range d.Runs {
		b = wire.AppendUvarints(b, uint64(run.Shard), run.Epoch, run.Offset, uint64(len(run.Blocks)))
		for _, block := range run.Blocks {
			b = wire.AppendBytes(b, block)
		}
	}
	return b
}

// ReadDelivery reads what Delivery.Append wrote, in a cluster of so many shards. The blocks alias the input.
func ReadDelivery(r *wire.Reader, shards int) Delivery {
	d := Delivery{ID: r.Uvarint()}
	for range r.Count(4) {
		run := Run{Shard: shard.ID(r.Int(shards - 1)), Position: Position{r.Uvarint(), r.Uvarint()}}
		for range r.Count(1) {
			run.Blocks = append(run.Blocks, r.Bytes())
		}
		d.Runs = append(d.Runs, run)
	}
	return d
}

// AppendFresh appends the entries that a stream with a mark lacks, and returns its next mark.
// If blocks are missing, a reset takes their place.
func (run Run) AppendFresh(list []Entry, mark Position) (_ []Entry, _ Position, err error) {
	at := run.Position
	for _, block := range run.Blocks {
		order := at.Compare(mark)
		at.Offset += block.Size()
		if order < 0 {
			continue
		}
		if order > 0 {
			list = append(list, Lost)
		}
		if list, err = block.AppendEntries(list); err != nil {
			return nil, mark, err
		}
		mark = at
	}
	return list, mark, nil
}

// MergeResets keeps only the last of adjacent resets, and counts those that are left. It changes the list.
func MergeResets(list []Entry) (merged []Entry, resets int64) {
	merged = list[:0]
	for i, e := range list {
		if e.IsReset() && i+1 < len(list) && list[i+1].IsReset() {
			continue
		}
		if e.IsReset() {
			resets++
		}
		merged = append(merged, e)
	}
	return merged, resets
}
