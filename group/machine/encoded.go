package machine

import (
	"encoding/binary"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// maxBatches bounds the batches of one list; minBatchBytes is the size of an empty one.
const (
	maxBatches    = 4096
	minBatchBytes = 14
)

// EncodedBatch is a valid batch in the form in which it travels and is logged,
// with what a leader needs to know of it.
type EncodedBatch struct {
	Data     []byte
	Shard    shard.ID
	Commands int
	Weight   int             // sum of kv.Command.Weight
	Version  version.Cluster // the highest that a command needs
	Step     *txn.Step       // if it carries one
	WideKeys [][]byte        // the keys of a wide batch, or nil
	GetsEx   bool            // a command that is not Large has a kv.Spec.GetsSeparate
	Grows    kv.DBSet        // the databases in which its commands may add data
}

// AppendBatches appends the encoding of a list of batches.
func AppendBatches(b []byte, batches []Batch) []byte {
	size := binary.MaxVarintLen32
	for i := range batches {
		size += batches[i].Size()
	}
	b = binary.AppendUvarint(slices.Grow(b, size), uint64(len(batches)))
	for i := range batches {
		b = batches[i].Append(b)
	}
	return b
}

// DecodeBatches decodes what AppendBatches wrote; commands alias data.
func DecodeBatches(data []byte) ([]Batch, error) {
	r := wire.NewReader(data)
	batches := make([]Batch, readCount(r, minBatchBytes, maxBatches))
	for i := range batches {
		batches[i] = ReadBatch(r)
	}
	return batches, r.Close()
}

// SplitBatches cuts what AppendBatches wrote into its batches, which alias data.
// It accepts exactly what DecodeBatches does, and keeps no command.
func SplitBatches(data []byte) ([]EncodedBatch, error) {
	r := wire.NewReader(data)
	batches := make([]EncodedBatch, readCount(r, minBatchBytes, maxBatches))
	var args [][]byte
	for i := range batches {
		b, start := &batches[i], len(data)-r.Len()
		head, commands := readBatchHead(r)
		if head.Wide {
			b.Version, b.WideKeys = version.WideBatches, make([][]byte, 0, commands)
		}
		for range commands {
			var c kv.Command
			if c, args = kv.ReadCommand(args[:0], r); r.Err() != nil {
				return nil, r.Err()
			}
			b.Weight, b.Version = b.Weight+c.Weight(), max(b.Version, c.Version())
			if db, ok := c.Fills(); ok {
				b.Grows.Add(db)
			}
			b.GetsEx = b.GetsEx || c.Op.Spec().GetsSeparate != nil && !c.Large
			if head.Wide {
				b.WideKeys = append(b.WideKeys, c.Keys()...)
			}
		}
		b.Data, b.Shard, b.Commands = data[start:len(data)-r.Len()], head.Shard, commands
		if head.Step != nil {
			b.Step = head.Step
			b.Commands = max(commands, 1)
			b.Weight = max(b.Weight, len(b.Data))
			b.Version = max(b.Version, head.Step.Version())
			if head.Wide {
				b.Version = max(b.Version, version.SpanningBatches)
			}
		}
	}
	return batches, r.Close()
}

// readCount reads a number of items of at least size bytes each, up to limit.
func readCount(r *wire.Reader, size, limit int) int {
	n := r.Count(size)
	if n > limit {
		r.Fail("%d items, limit %d", n, limit)
		return 0
	}
	return n
}
