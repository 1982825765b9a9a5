package contention

import (
	"iter"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

const (
	// Refusals are forgotten each refusalPeriod, and avoided keys each avoidPeriod. All nodes do that at
	// the same time of day, since the transactions of one that still remembered would keep the keys contended.
	refusalPeriod = 60_000
	avoidPeriod   = 2_000
	// A key is avoided once batches have kept giving it up for lastingFrom. A shorter burst ends by itself.
	lastingFrom = 300
	// contendedFrom is the number of refusals that make a key contended. One may be chance.
	contendedFrom = 2

	// An attempt that finds a key unchanged adds one to its score, and any other subtracts changePenalty.
	changePenalty = 2
	maxIdleScore  = 4

	maxEntries = 8192 // of a table
)

// table is a bounded map that forgets everything at once.
type table[K comparable, V any] struct {
	entries map[K]V
	period  int64
}

func (t *table[K, V]) set(key K, value V) {
	if t.entries == nil || len(t.entries) == maxEntries {
		t.entries = map[K]V{}
	}
	t.entries[key] = value
}

// enter empties the table if a new period has begun.
func (t *table[K, V]) enter(period int64) {
	if period != t.period {
		*t = table[K, V]{period: period}
	}
}

type keyHash uint64

func hashOf[Name string | []byte](db uint8, name Name) keyHash {
	return keyHash(kv.Hash48([]byte(name)) + uint64(db))
}

// Keys learns which keys a spanning batch should not lock, and which an attempt should not reserve.
type Keys struct {
	refusals table[keyHash, int]
	givenUp  table[keyHash, timeSpan]
	states   table[keyHash, keyState]
}

type timeSpan struct{ first, last int64 }

// keyState is what attempts have seen of a key.
type keyState struct {
	digest txn.Digest
	score  int // the key is idle if this is positive
}

// NoteUse records the content that an attempt has found in a key, and whether it wrote the key.
func (k *Keys) NoteUse(key kv.Key, digest txn.Digest, written bool) {
	hash := hashOf(key.DB, key.Name)
	last, known := k.states.entries[hash]
	switch {
	case !written && (!known || digest == last.digest):
		k.states.set(hash, keyState{digest, min(last.score+1, maxIdleScore)})
	case known:
		k.states.set(hash, keyState{digest, max(last.score-changePenalty, -1)})
	}
}

// Idle says whether a key hardly ever changes, like the set to which a queue adds its name with every job.
// Commands that change nothing share their locks, so such a key never counts as contended.
func (k *Keys) Idle(key kv.Key) bool { return k.idle(hashOf(key.DB, key.Name)) }

func (k *Keys) idle(hash keyHash) bool { return k.states.entries[hash].score > 0 }

// changing yields the keys of a share that are not idle.
func (k *Keys) changing(share *txn.Share) iter.Seq[keyHash] {
	return func(yield func(keyHash) bool) {
		for db, name := range share.Keys {
			if hash := hashOf(db, name); !k.idle(hash) && !yield(hash) {
				return
			}
		}
	}
}

// Home returns the group with the most refused key of a batch, or 0 if none was refused. It returns
// false if the batch should run as a transaction, which can queue for its keys.
func (k *Keys) Home(shares []txn.Share, now int64) (home shard.GID, ok bool) {
	k.refusals.enter(now / refusalPeriod)
	k.givenUp.enter(now / refusalPeriod)
	if len(k.refusals.entries)+len(k.givenUp.entries) == 0 {
		return 0, true
	}
	most := 0
	for i := range shares {
		refusals := 0
		for key := range k.changing(&shares[i]) {
			if k.avoided(key, now) {
				return 0, false
			}
			refusals = max(refusals, k.refusals.entries[key])
		}
		if min(refusals, most) >= contendedFrom {
			return 0, false // One of two contended keys would have to be locked.
		}
		if refusals > most {
			home = shares[i].Group
			most = refusals
		}
	}
	return home, true
}

// NoteRefusal records that a share has met a lock or a reservation.
func (k *Keys) NoteRefusal(share *txn.Share) {
	for key := range k.changing(share) {
		k.refusals.set(key, k.refusals.entries[key]+1)
	}
}

// NoteGivenUp records that a batch has become a transaction because of the keys of a share.
func (k *Keys) NoteGivenUp(share *txn.Share, now int64) {
	for key := range k.changing(share) {
		span := k.givenUp.entries[key]
		if now-span.last > 2*avoidPeriod {
			span.first = now
		}
		span.last = now
		k.givenUp.set(key, span)
	}
}

func (k *Keys) avoided(key keyHash, now int64) bool {
	span := k.givenUp.entries[key]
	return span.last-span.first >= lastingFrom && span.last/avoidPeriod == now/avoidPeriod
}
