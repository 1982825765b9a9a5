package traffic

import (
	"time"

	"shardkv/internal/shard"
)

// nameBytesPerSample bounds the memory for names: a key's name is kept once it
// has a sample for each so many of its bytes. Long cold keys thus cost nothing,
// and cannot crowd out a hot one.
const nameBytesPerSample = 256

// When the reads of a key are spread. They then leave the batches of their
// group's other reads, and may wait for a follower to apply a write, so a key
// has to be worth it.
const (
	spreadRate          = 200 // reads per second at this node
	spreadShare         = 0.2 // of this node's accesses to the key's group
	spreadReadsPerWrite = 4
	maxSpreadKeys       = 64
)

// counts are reads and writes, or their rates per second.
type counts struct{ Reads, Writes float64 }

func (c counts) plus(d counts) counts       { return counts{c.Reads + d.Reads, c.Writes + d.Writes} }
func (c counts) per(seconds float64) counts { return counts{c.Reads / seconds, c.Writes / seconds} }
func (c counts) sum() float64               { return c.Reads + c.Writes }

type shardCounts struct {
	Shard  shard.ID
	Counts counts
}

type key struct {
	Shard shard.ID
	DB    uint8
	Name  string
}

// keyHash identifies a key without holding its name.
type keyHash struct {
	sum   uint64
	shard shard.ID
	db    uint8
}

// sampled is what the samples say of one key.
type sampled struct {
	counts  // estimated
	samples int
	named   bool
	name    []byte // points into interval.names
}

// interval is about one second of traffic.
type interval struct {
	start   time.Time
	samples int
	keys    map[keyHash]sampled
	names   []byte
	shards  []shardCounts // filled when it is closed
}

// add counts a sample that stands for weight accesses.
func (v *interval) add(h keyHash, name []byte, write bool, weight uint32) {
	s := v.keys[h]
	if write {
		s.Writes += float64(weight)
	} else {
		s.Reads += float64(weight)
	}
	s.samples++
	if !s.named && len(name) <= s.samples*nameBytesPerSample {
		v.names = append(v.names, name...)
		s.name, s.named = v.names[len(v.names)-len(name):], true
	}
	v.keys[h] = s
	v.samples++
}

func (v *interval) reset(start time.Time) interval {
	clear(v.keys)
	return interval{start: start, keys: v.keys, names: v.names[:0], shards: v.shards[:0]}
}

// hotKeys returns the keys of a closed interval whose reads are to be spread.
func (v *interval) hotKeys(owners []shard.GID, seconds float64) (hot []key) {
	load := map[shard.GID]float64{}
	for _, s := range v.shards {
		load[owner(owners, s.Shard)] += s.Counts.sum()
	}
	for h, s := range v.keys {
		if s.named && s.samples >= minSamples && len(hot) < maxSpreadKeys &&
			s.Reads >= max(spreadRate*seconds, spreadReadsPerWrite*s.Writes, spreadShare*load[owner(owners, h.shard)]) {
			hot = append(hot, key{h.shard, h.db, string(s.name)})
		}
	}
	return hot
}

// owner returns 0 before the first config.
func owner(owners []shard.GID, id shard.ID) shard.GID {
	if int(id) >= len(owners) {
		return 0
	}
	return owners[id]
}
