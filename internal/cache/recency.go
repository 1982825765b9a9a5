package cache

import "math"

const (
	slotBytes   = 8
	bucketSlots = 16
	// BytesPerKey is the memory with which hardly any bucket overflows.
	BytesPerKey = 3 * slotBytes
	// pageSlots keeps a page within one message between nodes.
	pageSlots = 256 << 10
)

// Recency records the log time at which the keys of one shard were last used. It is a
// set-associative table of their hashes, in which a full bucket forgets its oldest key.
// Log times mean the same everywhere, so records of several replicas can be merged in any order.
//
// The zero value is ready.
type Recency struct {
	buckets  [][bucketSlots]slot
	overflow *overflow // nil unless memory is short; Page leaves it out
	base     int64     // the log time from which slots count
	keys     int64     // an upper estimate, which sets the table's size
	shortage float64   // the part of BytesPerKey for which there is no memory
}

type slot struct {
	hash uint32
	time uint32 // ms after the base; 0 = the slot is free
}

// Touch records the use of a key by its kv.Hash48, unless a later one is known. It returns the time that the table had.
func (r *Recency) Touch(hash uint64, at int64) (before int64) {
	if r.buckets == nil || at-r.base > math.MaxUint32 {
		r.rebuild(at - math.MaxUint32/4*3) // This forgets uses that are 37 days old.
	}
	before = r.put(uint32(hash), at)
	if before == 0 {
		r.keys++
		r.resize()
	}
	return before
}

// LastUse returns 0 for an unknown key, which is therefore the oldest.
func (r *Recency) LastUse(hash uint64) int64 {
	if r.buckets == nil {
		return 0
	}
	_, at := r.find(uint32(hash))
	if at == 0 && r.overflow != nil {
		return r.overflow.lastUse(uint32(hash))
	}
	return at
}

// find returns the slot and last use of a hash, or else the slot that it would replace and 0.
func (r *Recency) find(hash uint32) (*slot, int64) {
	bucket := &r.buckets[hash%uint32(len(r.buckets))]
	oldest := &bucket[0]
	for i := range bucket {
		switch s := &bucket[i]; {
		case s.time == 0:
			return s, 0
		case s.hash == hash:
			return s, r.base + int64(s.time)
		case s.time < oldest.time:
			oldest = s
		}
	}
	return oldest, 0
}

func (r *Recency) put(hash uint32, at int64) (before int64) {
	s, before := r.find(hash)
	if at-r.base > int64(s.time) {
		if before == 0 && s.time != 0 && r.overflow != nil {
			r.overflow.add(s.hash, r.base+int64(s.time))
		}
		*s = slot{hash, uint32(at - r.base)}
	}
	return before
}

// Recount takes the shard's number of keys, and returns the memory that the table would like.
// That falls by at most an eighth in one call, so a shard's next owner has time to fetch the record.
func (r *Recency) Recount(keys int64) (bytes int64) {
	r.keys = max(keys, r.keys*7/8)
	return r.keys * BytesPerKey
}

// Fit gives the table a fraction of the memory that it would like.
func (r *Recency) Fit(fraction float64) {
	r.shortage = max(0, 1-fraction)
	r.resize()
}

// wantedSizes divides the memory. The less there is for each key, the more of it goes to the overflow.
func (r *Recency) wantedSizes() (buckets, cells int) {
	bytes := float64(r.keys*BytesPerKey) * (1 - r.shortage)
	cells = int(bytes * max(0, 2*r.shortage-1))
	return 1 + (int(bytes)-cells)/(bucketSlots*slotBytes), cells
}

// resize rebuilds a table whose size is off by more than a quarter.
func (r *Recency) resize() {
	have := len(r.buckets)
	want, _ := r.wantedSizes()
	if have > 0 && (4*have < 3*want || 4*have > 5*want) {
		r.rebuild(r.base)
	}
}

func (r *Recency) rebuild(base int64) {
	buckets, cells := r.wantedSizes()
	r.overflow = r.overflow.resized(cells)
	next := Recency{buckets: make([][bucketSlots]slot, buckets), base: base}
	r.each(func(hash uint32, at int64) { next.put(hash, at) })
	r.buckets = next.buckets
	r.base = base
}

func (r *Recency) each(fn func(hash uint32, at int64)) {
	for i := range r.buckets {
		for _, s := range &r.buckets[i] {
			if s.time != 0 {
				fn(s.hash, r.base+int64(s.time))
			}
		}
	}
}

// Page returns a part of the record. The cursor must name this table's shard.
func (r *Recency) Page(c Cursor) (p Page) {
	const hashes = 1 << 32
	pages := uint64(1 + len(r.buckets)*bucketSlots/pageSlots)
	end := c.From + hashes/pages + 1
	r.each(func(hash uint32, at int64) {
		if h := uint64(hash); c.From <= h && h < end {
			p.Accesses = Access{Use{c.DB, h}, c.Shard, at}.Append(p.Accesses)
		}
	})
	if end < hashes {
		p.Next = end
	}
	return p
}
