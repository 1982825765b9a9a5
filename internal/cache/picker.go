package cache

import (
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
	// meanSamples is about how many samples the mean age covers.
	meanSamples = 32
)

// Keyspace is a cache at one point of a group's log.
type Keyspace struct {
	Usage
	Clock  int64 // the log time
	Shards int   // of the cluster
	// Walk is machine.View.WalkDB. It may leave out the values unless the cache is volatile.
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

// Picker chooses the keys to evict. Each sample continues a walk through all keys, so each key
// is considered equally often and the disk is read in order. The zero value is ready.
type Picker struct {
	shard    shard.ID
	position uint64
	meanAge  float64 // of recent samples
	lastSize int64   // the mean of the last victims; 0 = unknown
}

// sample has the keys that may be evicted among those that were walked.
type sample struct {
	byAge          [maxAge + 1][]Victim
	names          []byte
	keys, ages     int64 // their number, and the sum of their ages
	bytes, skipped int64 // of them, and of the other keys
}

// Pick returns the oldest keys of the next sample, the oldest first. stuck says that the sample
// had little that may be evicted at any age.
func (p *Picker) Pick(keys Keyspace, recency *Recency) (victims []Victim, stuck bool) {
	meanSize := max(1, keys.Bytes/max(1, keys.Keys))
	if p.lastSize > 0 {
		meanSize = min(meanSize, p.lastSize)
	}
	most := min(MaxVictims, max(sampleRatio, victimBytes/meanSize))
	wanted := min(most, keys.Surplus()/meanSize+1)
	s := p.walk(keys, recency, int(max(sampleRatio*wanted, min(minSample, sampleRatio*most))))
	if s.keys == 0 {
		return nil, true
	}

	// Keys with one hash tag may fill a sample. The mean protects them if they are all in use.
	weight := min(1, max(float64(s.keys)/float64(keys.Keys), 1.0/meanSamples))
	p.meanAge += weight * (float64(s.ages)/float64(s.keys) - p.meanAge)

	// The machine stops at the surplus, so spare victims do no harm.
	count := min(most, (s.keys+sampleRatio-1)/sampleRatio)
	return s.oldest(int(count), int(p.meanAge)), s.bytes*stuckRatio < s.bytes+s.skipped
}

// Evicted takes the outcome of a pick. Old keys may be much smaller than the others, and then more are needed.
func (p *Picker) Evicted(keys int, bytes int64) { p.lastSize = bytes / int64(max(1, keys)) }

// walk samples about so many keys, and none twice.
func (p *Picker) walk(keys Keyspace, recency *Recency, limit int) *sample {
	s := new(sample)
	start := p.position
	for visited := 0; visited <= keys.Shards && limit > 0; visited++ {
		next, done := keys.Walk(p.shard, p.position, limit, func(key []byte, v kv.Value) {
			limit--
			hash := kv.Hash48(key)
			switch {
			case visited == keys.Shards && hash >= start: // The walk began here.
			case keys.Volatile && v.ExpireAt == 0, keys.Busy(key):
				s.skipped += SizeOf(key, v)
			default:
				s.add(key, v, recency.Age(hash))
			}
		})
		p.position = next
		if !done {
			break
		}
		p.shard = shard.ID((int(p.shard) + 1) % keys.Shards)
	}
	return s
}

// SizeOf returns the bytes that a key counts toward the size of its cache.
func SizeOf(key []byte, v kv.Value) int64 { return int64(len(key)+len(v.Data)) + v.Bytes }

func (s *sample) add(key []byte, v kv.Value, age uint8) {
	s.names = append(s.names, key...)
	s.byAge[age] = append(s.byAge[age], VictimOf(s.names[len(s.names)-len(key):], v))
	s.keys++
	s.ages += int64(age)
	s.bytes += SizeOf(key, v)
}

func (s *sample) oldest(count, minAge int) (keys []Victim) {
	size := 0
	for age := maxAge; age >= minAge; age-- {
		for _, victim := range s.byAge[age] {
			if len(keys) == count || size >= nameBytes {
				return keys
			}
			keys = append(keys, victim)
			size += len(victim.Key)
		}
	}
	return keys
}
