package cache

import "sync/atomic"

const (
	// epochsPerTurnover epochs pass while as many keys are written as the cache holds.
	epochsPerTurnover = 32
	// A key younger than hotAge does not advance the epoch. Otherwise a few busy keys would soon
	// give all others the same maxAge.
	hotAge = 8
	// maxAge is the age of a key that was never seen. Each stamp is cut back to it once in
	// clampEvery epochs, so no age overflows its byte.
	maxAge     = 128
	clampEvery = 64

	wordBytes = 8
	minWords  = 4096
)

// Recency estimates how long ago each key was used. Like a Bloom filter it stores no keys: a use
// stamps two bytes of one word with the present epoch, and the older of the two gives the age.
// So a key may seem younger than it is, but not older.
//
// Any goroutine may call Touch and Age, and one at a time Fit.
type Recency struct {
	words    atomic.Pointer[[]atomic.Uint64] // the length is a power of two
	epoch    atomic.Uint32
	perEpoch atomic.Int64 // uses
	uses     atomic.Int64 // in this epoch
}

// NewRecency returns a table in which all keys are equally old.
func NewRecency() *Recency {
	r := new(Recency)
	r.words.Store(new(make([]atomic.Uint64, minWords)))
	r.epoch.Store(maxAge)
	return r
}

// Fit gives each of so many keys a word, as far as the memory allows. It may lose uses that
// come meanwhile, and a table that shrinks forgets the keys of its upper part.
func (r *Recency) Fit(keys, memory int64) {
	old := *r.words.Load()
	n := int64(len(old))
	for n < keys {
		n *= 2
	}
	for n > minWords && n*wordBytes > memory {
		n /= 2
	}
	r.perEpoch.Store(min(keys, n*wordBytes/2) / epochsPerTurnover)
	if n == int64(len(old)) {
		return
	}
	words := make([]atomic.Uint64, n)
	for i := range words {
		words[i].Store(old[i%len(old)].Load())
	}
	r.words.Store(&words)
}

// place returns the word of a kv.Hash48, and the bit offsets of its two stamps.
func (r *Recency) place(hash uint64) (word *atomic.Uint64, first, second uint64) {
	words := *r.words.Load()
	return &words[hash>>4&uint64(len(words)-1)], 8 * (hash & 3), 32 + 8*(hash>>2&3)
}

func ageAt(word, offset uint64, epoch uint32) uint8 { return uint8(epoch) - uint8(word>>offset) }

func withStamp(word, offset uint64, epoch uint32) uint64 {
	return word&^(0xff<<offset) | uint64(uint8(epoch))<<offset
}

// Age returns the epochs since a key was used.
func (r *Recency) Age(hash uint64) uint8 {
	word, first, second := r.place(hash)
	stamps := word.Load()
	epoch := r.epoch.Load()
	return min(maxAge, max(ageAt(stamps, first, epoch), ageAt(stamps, second, epoch)))
}

// Touch records a use of a key.
func (r *Recency) Touch(hash uint64) {
	age := r.Age(hash)
	if age == 0 {
		return
	}
	word, first, second := r.place(hash)
	for stored := false; !stored; {
		old := word.Load()
		epoch := r.epoch.Load()
		stored = word.CompareAndSwap(old, withStamp(withStamp(old, first, epoch), second, epoch))
	}
	if age < hotAge {
		return
	}
	if uses := r.uses.Add(1); uses >= r.perEpoch.Load() && r.uses.CompareAndSwap(uses, 0) {
		r.advance()
	}
}

// advance begins the next epoch, and clamps the ages in one part of the table.
func (r *Recency) advance() {
	words := *r.words.Load()
	size := len(words) / clampEvery
	part := words[size*int(r.epoch.Add(1)%clampEvery):][:size]
	for i := range part {
		old := part[i].Load()
		epoch := r.epoch.Load()
		stamps := old
		for offset := uint64(0); offset < 64; offset += 8 {
			if ageAt(old, offset, epoch) > maxAge {
				stamps = withStamp(stamps, offset, epoch-maxAge)
			}
		}
		part[i].CompareAndSwap(old, stamps) // If a use came between, the next pass clamps it.
	}
}
