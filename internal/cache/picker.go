package cache

import (
	"cmp"
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

const (
	// One pick has at most MaxVictims keys, with about victimBytes of values and nameBytes of names.
	MaxVictims  = 1024
	victimBytes = 8 << 20
	nameBytes   = 256 << 10

	// A sample has sampleRatio keys for each victim, and at least minSample unless they are large.
	sampleRatio = 4
	minSample   = 256
	// A cache is stuck if less than one in stuckRatio of the sampled bytes can be evicted.
	stuckRatio = 16
	// One pick walks at most maxWalk keys. If they have fewer than sparseSample that may be
	// evicted, the next pick adds to the same sample.
	maxWalk      = 16 << 10
	sparseSample = 128
)

// Keyspace is a cache at one point of a group's log.
type Keyspace struct {
	Usage
	Clock       int64   // the log time
	KeysByShard []int64 // expired ones too; 0 for a shard that is not served
	// LastUse is Recency.LastUse.
	LastUse func(s shard.ID, hash uint64) int64
	// Walk is machine.View.Walk. It may leave out the values unless the cache is volatile.
	Walk func(s shard.ID, position uint64, limit int, fn func(key []byte, v kv.Value)) (next uint64, done bool)
	// Get finds a key that has not expired.
	Get func(key []byte) (kv.Value, bool)
	// Busy says whether a key must stay for now.
	Busy func(key []byte) bool
}

// Victim is a key to evict. The length and expiry of a string spare the replicas its lookup.
type Victim struct {
	Key      []byte
	Len      int64 // 0 = unknown, or no plain string
	ExpireAt int64
}

// VictimOf describes a key with its value, which may be zero. It keeps the key.
func VictimOf(key []byte, v kv.Value) Victim {
	if v.Type != kv.String {
		return Victim{Key: key}
	}
	return Victim{key, int64(len(v.Data)), v.ExpireAt}
}

// SizeOf returns the bytes that a key counts toward the size of its cache.
func SizeOf(key []byte, v kv.Value) int64 { return int64(len(key)+len(v.Data)) + v.Bytes }

// Picker chooses the keys to evict. Each sample continues a walk through every shard by the same
// fraction of its keys. So each key is considered equally often, and the keys of one hash tag
// cannot fill a sample. The zero value is ready.
type Picker struct {
	cursors  []cursor // by shard
	sample   sample
	density  float64 // the part of the last walk's keys that may be evicted
	lastSize int64   // the mean of the last victims; 0 = unknown
}

type cursor struct {
	position uint64
	owed     float64 // the fraction of a key by which the walk is behind
}

// sample has the keys that may be evicted among those that were walked.
type sample struct {
	keys           []candidate
	walked         int64
	bytes, skipped int64 // of its keys, and of the others
}

type candidate struct {
	Victim
	shard         shard.ID
	size, lastUse int64
}

// Choice is the outcome of a pick.
type Choice struct {
	Victims []Victim // the oldest first
	Ages    Ages     // zero if the sample is not complete yet
	Stuck   bool     // the sample has little that may be evicted at any age
	Empty   bool     // it has nothing
	Expired int64    // an estimate of the bytes in all keys that have expired, or have expired fields
}

// Pick returns the oldest keys of the next sample.
func (p *Picker) Pick(keys Keyspace) (c Choice) {
	meanSize := max(1, keys.Bytes/max(1, keys.Keys))
	if p.lastSize > 0 {
		meanSize = min(meanSize, p.lastSize)
	}
	most := min(MaxVictims, max(sampleRatio, victimBytes/meanSize))
	wanted := min(most, keys.Surplus()/meanSize+1)
	size := max(sampleRatio*wanted, min(minSample, sampleRatio*most))

	s := &p.sample
	s.refresh(keys)
	length := min(maxWalk, int64(float64(size)/cmp.Or(p.density, 1)), keys.Keys-s.walked)
	c.Expired = p.walk(keys, max(1, length))
	c.Empty = len(s.keys) == 0
	c.Stuck = c.Empty || s.bytes*stuckRatio < s.bytes+s.skipped
	switch {
	case c.Empty:
		c.Ages = Ages{Victims: keys.Clock, Reserve: math.MaxInt64}
	case int64(len(s.keys)) < min(size/2, sparseSample) && s.walked < keys.Keys:
		return c
	default:
		c.Victims, c.Ages = s.choose(keys, int(most))
	}
	*s = sample{}
	return c
}

// Evicted takes the outcome of a pick. Old keys may be much smaller than the others, and then more are needed.
func (p *Picker) Evicted(keys int, bytes int64) { p.lastSize = bytes / int64(max(1, keys)) }

// walk looks at about so many keys, and returns Choice.Expired.
func (p *Picker) walk(keys Keyspace, length int64) (expired int64) {
	for len(p.cursors) < len(keys.KeysByShard) {
		_, offset := math.Modf(float64(len(p.cursors)) * math.Phi) // Equal shards take turns in a short walk.
		p.cursors = append(p.cursors, cursor{owed: offset})
	}
	s := &p.sample
	before := len(s.keys)
	for id, count := range keys.KeysByShard {
		c := &p.cursors[id]
		c.owed += float64(count*length) / float64(max(1, keys.Keys))
		left := int(c.owed)
		c.owed -= float64(left)
		visit := func(key []byte, v kv.Value) {
			left--
			if v.FieldTimes().Due(keys.Clock) {
				expired += SizeOf(key, v)
			}
			s.add(keys, shard.ID(id), key, v)
		}
		for again := true; again && left > 0; {
			next, done := keys.Walk(shard.ID(id), c.position, left, visit)
			again = done && c.position > 0
			c.position = next
		}
		expired += portion(keys.Bytes, int64(max(0, left)), max(1, keys.Keys)) // Walk does not show expired keys.
	}
	s.walked += length
	p.density = min(1, float64(len(s.keys)-before+1)/float64(length))
	if expired > 0 { // They will soon be gone, so they call for no longer walk.
		p.density = min(1, max(p.density, float64(s.bytes+1)/float64(s.bytes+s.skipped+1)))
	}
	return portion(expired, keys.Keys, length)
}

func (s *sample) add(keys Keyspace, id shard.ID, key []byte, v kv.Value) {
	size := SizeOf(key, v)
	if keys.Volatile && v.ExpireAt == 0 || keys.Busy(key) {
		s.skipped += size
		return
	}
	s.keys = append(s.keys, candidate{Victim: VictimOf(slices.Clone(key), v), shard: id, size: size})
	s.bytes += size
}

// refresh drops what may have changed since an earlier pick.
func (s *sample) refresh(keys Keyspace) {
	s.keys = slices.DeleteFunc(s.keys, func(c candidate) bool { return keys.Busy(c.Key) })
	for i := range s.keys {
		s.keys[i].Victim = Victim{Key: s.keys[i].Key}
	}
}

// choose returns up to the oldest quarter. The machine stops at the surplus, so spare victims do no harm.
func (s *sample) choose(keys Keyspace, most int) (victims []Victim, ages Ages) {
	for i := range s.keys {
		c := &s.keys[i]
		c.lastUse = keys.LastUse(c.shard, kv.Hash48(c.Key))
	}
	slices.SortFunc(s.keys, func(a, b candidate) int { return cmp.Compare(a.lastUse, b.lastUse) })
	last := s.quantile(1.0 / sampleRatio)
	names := 0
	for _, c := range s.keys[:min(last+1, most)] {
		if names < nameBytes {
			victims = append(victims, c.Victim)
			names += len(c.Key)
		}
	}
	// The gap between the two ages lets groups with similar keys evict at the same time.
	return victims, Ages{s.keys[last].lastUse + 1, s.keys[s.quantile(1.5/sampleRatio)].lastUse + 1}
}

// quantile returns the index at which the sorted keys reach a fraction of their number or of their
// bytes. By number alone, small fresh keys would go along with a few large old ones.
func (s *sample) quantile(fraction float64) int {
	last := int(fraction * float64(len(s.keys)-1))
	left := fraction * float64(s.bytes)
	for i, c := range s.keys[:last] {
		left -= float64(c.size)
		if left <= 0 {
			return i
		}
	}
	return last
}
