package machine

import (
	"encoding/binary"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

const entryVersion = 2

// Kind is what an entry of the group's log asks for; it is a number on disk.
type Kind uint8

const (
	TermStart Kind = iota // the empty entry: nothing but a leader's first sign
	Batches               // client batches
	Tick                  // move the clock; expire keys and lanes that are due
	Configs               // the next configs, in order
	Chunks                // pieces of shards that are pulled
	Drop                  // the new owner has the shards: forget the frozen copies
	Served                // the old owner has dropped its copies
	Freeze                // the new owner begins to pull the shards: serve them no more
	Upgrade               // raise the group's cluster version; since version 2
	Track                 // start the journal of a live move; since version 2
	Cutover               // freeze a shard whose live copy has caught up; since version 2
	Repair                // a step of the repair after a group was recovered or abandoned; since version 2
	Barrier               // raise or lift the write barrier of a backup; since version 2
	Count                 // have a shard count its keys; since version 3
	Caches                // give shards the settings of the caches, and measure these; since version 6
	Evict                 // delete keys of a cache that is too large; since version 6
	SetOffset             // say how far log time is ahead of the clocks; since version 9
	Feeds                 // give shards the list of feeds, and start their outboxes; since version 9
	Relayed               // delete the blocks of outboxes that their stream has; since version 9
	Unconfirm             // close the shards that have a standby, after the whole cluster was down; since version 9
	kinds
)

var kindNames = [...]string{"term-start", "batches", "tick", "configs", "chunks", "drop", "served", "freeze", "upgrade", "track", "cutover", "repair", "barrier", "count", "caches", "evict", "set-offset", "feeds", "relayed", "unconfirm"}

func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return "unknown"
}

const (
	// MaxConfigs is the largest number of configs in one entry.
	MaxConfigs = 64
	// maxConfigBytes bounds them together, so that a proposal takes them; one always
	// fits.
	maxConfigBytes = 4 << 20
)

// Result is what Step did. It shares nothing with the entry but the bytes of
// replies.
type Result struct {
	Kind    Kind
	Outcome migrate.Outcome // Configs: of the last one tried; Chunks, Drop, Served, Freeze: of all together
	Replies []BatchReply    // Batches: one per batch, in order
	Clock   int64           // log time after the entry, ms
	Num     uint64          // config number after the entry
	Expired int             // Tick: keys and lanes that went
	Keys    int             // Tick: the keys among them; Evict: the keys that went
	Freed   int64           // Evict: their bytes
	More    bool            // Tick: the limit was reached, more is due at the same clock
	Retried int             // Batches: commands executed before, answered from the dedup table
	Moved   int             // those of them that another group had executed; a machine that was loaded since does not know
	Lookups kv.Lookups      // Batches: of the reads in wide batches
}

func head(k Kind, stamp int64, size int) []byte {
	b := append(make([]byte, 0, 16+size), entryVersion, byte(k))
	return binary.AppendVarint(b, stamp)
}

// EncodeBatches makes the entry that executes encoded batches in order; stamp
// is the leader's log time, ms, here and below. Each must have passed ReadBatch
// at the leader: an entry that does not decode stops every replica.
//
// A leader proposes no batches before its first exchange of clocks in its term.
// Until then it can only stamp 0, and the group's clock stands where the last
// entry left it, hours ago perhaps; a life counted from there (SET PX) would be
// over as soon as the clock moves. The simulator's mutant "writes before the
// term's first exchange" loses keys that way.
func EncodeBatches(stamp int64, batches [][]byte) []byte {
	size := 0
	for _, raw := range batches {
		size += len(raw) + binary.MaxVarintLen32
	}
	b := head(Batches, stamp, size)
	b = binary.AppendUvarint(b, uint64(len(batches)))
	for _, raw := range batches {
		b = wire.AppendBytes(b, raw)
	}
	return b
}

// EncodeTick makes the entry that moves the clock and expires what is due.
func EncodeTick(stamp int64) []byte { return head(Tick, stamp, 0) }

// EncodeConfigs makes the entry that takes consecutive configs: the first of them, as
// many as it has room for.
func EncodeConfigs(stamp int64, configs ...shard.Config) []byte {
	var body []byte
	n := 0
	for _, c := range configs[:min(len(configs), MaxConfigs)] {
		next := c.Append(body)
		if n > 0 && len(next) > maxConfigBytes {
			break
		}
		body, n = next, n+1
	}
	b := binary.AppendUvarint(head(Configs, stamp, len(body)), uint64(n))
	return append(b, body...)
}

// EncodeChunks makes the entry that takes encoded chunks, as AppendChunks wrote
// them at the donor. They must have passed ReadChunks here.
func EncodeChunks(stamp int64, chunks []byte) []byte {
	return append(head(Chunks, stamp, len(chunks)), chunks...)
}

// EncodeFreeze makes the entry by which the old owner stops to serve shards that it
// lost.
func EncodeFreeze(stamp int64, lost migrate.Lost) []byte {
	return lost.Append(head(Freeze, stamp, lost.Size()))
}

// EncodeDrop makes the entry by which the old owner forgets copies that it lost.
func EncodeDrop(stamp int64, lost migrate.Lost) []byte {
	return lost.Append(head(Drop, stamp, lost.Size()))
}

// EncodeServed makes the entry by which the new owner notes that the old one
// has dropped its copies.
func EncodeServed(stamp int64, lost migrate.Lost) []byte {
	return lost.Append(head(Served, stamp, lost.Size()))
}

// EncodeUpgrade makes the entry that raises the group's cluster version. It may
// be proposed only by a node that is at that version.
func EncodeUpgrade(stamp int64, to version.Cluster) []byte {
	return append(head(Upgrade, stamp, 1), byte(to))
}
