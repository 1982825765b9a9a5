package txn

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// historyChunk is how many writes a History remembers at least.
const historyChunk = 16 << 10

const (
	// announced marks a write that only a strict check counts; see AddAnnounced.
	announced = 1 << 63
	// wholeShard marks the number of a shard in the place of a hash; see AddShard.
	wholeShard = 1 << 62
)

// Position is a point in the History of one replica.
type Position struct{ Replica, Writes uint64 }

// History lists the hashes of the keys that a replica wrote last. It tells a key that
// is unchanged from one that was changed and changed back. It only appends, so a copy
// is a snapshot that other goroutines may read. The zero value remembers nothing.
type History struct {
	end          Position
	older, newer []uint64
}

// NewHistory returns an empty History. No other one may have had the number replica.
func NewHistory(replica uint64) History { return History{end: Position{Replica: replica}} }

// End returns the position behind the last write.
func (h *History) End() Position { return h.end }

// Add notes a write to the key with a kv.Hash48.
func (h *History) Add(hash uint64) {
	if h.end.Replica == 0 {
		return
	}
	if len(h.newer) == historyChunk {
		h.older, h.newer = h.newer, make([]uint64, 0, historyChunk)
	}
	h.newer = append(h.newer, hash)
	h.end.Writes++
}

// AddAnnounced is Add for the Apply of an intent whose Prepare was added as a write, and for the
// deletion of an expired key.
func (h *History) AddAnnounced(hash uint64) { h.Add(hash | announced) }

// AddShard notes that any key of a shard may have changed.
func (h *History) AddShard(s shard.ID) { h.Add(uint64(s) | wholeShard) }

// Unchanged says whether certainly none of the keys was written since a position. Unless
// strict, it passes over intents prepared before that: who read the key then has read through them.
func (h *History) Unchanged(since Position, m shard.Map, ops []Op, strict bool) bool {
	hashOf := func(i int) uint64 { return kv.Hash48([]byte(ops[i].Key.Name)) }
	shardOf := func(i int) shard.ID { return ops[i].Shard(m) }
	return h.unchanged(since, len(ops), hashOf, shardOf, strict)
}

// KeysUnchanged is a strict Unchanged for the keys of a command.
func (h *History) KeysUnchanged(since Position, m shard.Map, keys [][]byte) bool {
	hashOf := func(i int) uint64 { return kv.Hash48(keys[i]) }
	shardOf := func(i int) shard.ID { return m.Of(keys[i]) }
	return h.unchanged(since, len(keys), hashOf, shardOf, true)
}

func (h *History) unchanged(since Position, keys int, hashOf func(key int) uint64, shardOf func(key int) shard.ID, strict bool) bool {
	n := h.end.Writes - since.Writes
	if since.Replica == 0 || since.Replica != h.end.Replica || n > uint64(len(h.older)+len(h.newer)) {
		return false
	}
	if n == 0 {
		return true
	}
	const filterSize = 1024
	var filter [filterSize]bool // It spares most writes a lookup in the map.
	hashes := make(map[uint64]bool, keys)
	for i := range keys {
		hash := hashOf(i)
		hashes[hash] = true
		filter[hash%filterSize] = true
	}
	var changedShards []shard.ID
	for _, chunk := range [][]uint64{h.newer, h.older} {
		for i := len(chunk) - 1; i >= 0 && n > 0; i, n = i-1, n-1 {
			write := chunk[i]
			if write&wholeShard != 0 {
				changedShards = append(changedShards, shard.ID(write&^wholeShard))
			} else if filter[write%filterSize] && (hashes[write] || strict && hashes[write&^announced]) {
				return false
			}
		}
	}
	if len(changedShards) == 0 {
		return true
	}
	slices.Sort(changedShards)
	for i := range keys {
		if _, changed := slices.BinarySearch(changedShards, shardOf(i)); changed {
			return false
		}
	}
	return true
}
