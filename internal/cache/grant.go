package cache

import (
	"math"

	"shardkv/internal/wire"
)

// stepDivisor gives the part by which a group may grow before the others have made room.
const stepDivisor = 64

// Ages describes a group's evictable keys by two times of last use. Both are 0 if it has not
// sampled them or has expired keys, so that such a group is the first to act.
type Ages struct {
	Victims int64 // it would evict the keys that were used before this time
	Reserve int64 // it has clearly more keys than those from before this later time
}

// Claim is what one group holds of a cache.
type Claim struct {
	Bytes int64
	Floor int64 // it cannot evict below this
	Ages
}

// Grant is the part of a cache's size that a leader takes for its group.
type Grant struct {
	Share     int64 // the group's part by its number of shards; the grant is void if that changes
	Allowance int64
	Full      bool  // the whole cache is above its size
	Evicts    bool  // otherwise a group above its allowance must ask for new claims first
	Crowded   int64 // the other groups' bytes if they are behind in making room, or else 0; see Throttle
}

// Allot divides a cache's size. While the cache has room, any group may grow. An excess is
// divided among the groups with the oldest keys. Silent groups must be left out of others.
func Allot(size, share int64, own Claim, others []Claim) Grant {
	all := append([]Claim{own}, others...)
	excess := -size
	reserve := int64(math.MaxInt64)
	for _, c := range all {
		excess += c.Bytes
		if c.Bytes > c.Floor {
			reserve = min(reserve, c.Reserve)
		}
	}
	evictable := func(c Claim) int64 {
		if c.Victims > reserve {
			return 0
		}
		return max(0, c.Bytes-c.Floor)
	}
	var allEvictable int64
	for _, c := range all {
		allEvictable += evictable(c)
	}

	weight := max(share, own.Bytes)
	allowance := own.Bytes
	var crowded int64
	switch {
	case excess <= 0:
		allowance += portion(-excess, weight, size)
	case evictable(own) == 0: // Others make the room.
		allowance += weight / stepDivisor
		if excess > size/stepDivisor && own.Bytes <= size {
			crowded = size + excess - own.Bytes
		}
	default:
		allowance -= portion(excess, evictable(own), allEvictable)
	}
	allowance = max(1, own.Floor, min(size, allowance))
	return Grant{share, allowance, excess > 0, allowance < own.Bytes, crowded}
}

// portion returns bytes * part / whole, rounded up. The product may not fit an integer.
func portion(bytes, part, whole int64) int64 {
	return int64(math.Ceil(float64(bytes) * float64(part) / float64(whole)))
}

// Append adds the grant to an Evict entry, from cluster version 7 on.
func (g Grant) Append(entry []byte) []byte {
	return wire.AppendUvarints(entry, uint64(g.Share), uint64(g.Allowance))
}

// ReadGrant reads the end of an Evict entry. It returns the zero value for an entry without a grant.
func ReadGrant(r *wire.Reader) Grant {
	if r.Len() == 0 {
		return Grant{}
	}
	return Grant{Share: int64(r.Int(math.MaxInt)), Allowance: int64(r.Int(math.MaxInt)), Evicts: true}
}
