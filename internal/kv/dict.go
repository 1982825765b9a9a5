package kv

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// dict is a collection's map from names to values: the fields of a hash, or the
// members of a set. Its rows are ordered by a hash of the name, which gives cursors
// and random picks:
//
//	'm' hash name     value, for a name of up to maxInline bytes
//	'm' hash digest   value, for a longer one; the digest is padded to maxInline+1 bytes
//	'n' digest        the longer name, which might not fit a row beside its value
//
// It keeps the collection's Len.
type dict struct{ *collection }

const (
	entryRow    = 'm'
	longNameRow = 'n'
	maxInline   = 128
	nameOffset  = 1 + 6

	// smallDict is the size up to which a scan returns everything, as Redis does.
	smallDict = 128
	// pickWindow neighbours share a random pick, which evens out the gaps between hashes.
	pickWindow = 32
)

type entry struct{ name, value []byte }

// Hash48 is FNV-1a, finished by a mixer since FNV alone leaves the high bits of
// short names alike. It is the order of rows on disk: it never changes.
func Hash48(name []byte) uint64 {
	h := uint64(14695981039346656037)
	for _, c := range name {
		h = (h ^ uint64(c)) * 1099511628211
	}
	return mix(h) >> 16
}

func mix(h uint64) uint64 {
	h = (h ^ h>>33) * 0xff51afd7ed558ccd
	h = (h ^ h>>33) * 0xc4ceb9fe1a85ec53
	return h ^ h>>33
}

// positionSub returns the first subkey of a 48-bit hash, with room for more bytes.
func positionSub(position uint64, more int) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 0, 8+more), entryRow<<56|position<<8)[:nameOffset]
}

func positionOf(sub []byte) uint64 {
	return uint64(binary.BigEndian.Uint16(sub[1:]))<<32 | uint64(binary.BigEndian.Uint32(sub[3:]))
}

func entrySub(name []byte) []byte {
	sub := positionSub(Hash48(name), min(len(name), maxInline+1))
	if len(name) <= maxInline {
		return append(sub, name...)
	}
	digest := sha256.Sum256(name)
	return append(sub, digest[:]...)[:nameOffset+maxInline+1]
}

func longNameSub(sub []byte) []byte {
	return append([]byte{longNameRow}, sub[nameOffset:nameOffset+sha256.Size]...)
}

func (d dict) nameOf(sub []byte) []byte {
	if len(sub) <= nameOffset+maxInline {
		return sub[nameOffset:]
	}
	name, _ := d.get(longNameSub(sub))
	return name
}

func (d dict) find(name []byte) ([]byte, bool) {
	if d.Len == 0 {
		return nil, false
	}
	return d.get(entrySub(name))
}

func (d dict) has(name []byte) bool {
	_, ok := d.find(name)
	return ok
}

// add stores a name that the dict does not have. It keeps both slices.
func (d dict) add(name, value []byte) {
	if d.stage.failed() {
		return
	}
	sub := entrySub(name)
	d.insert(sub, value)
	if len(name) > maxInline {
		d.insert(longNameSub(sub), name)
	}
	d.Len++
}

// drop removes a name whose value is old.
func (d dict) drop(name, old []byte) {
	sub := entrySub(name)
	d.remove(sub, old)
	if len(name) > maxInline {
		d.remove(longNameSub(sub), name)
	}
	d.Len--
}

// delete removes names and counts those that existed.
func (d dict) delete(names ...[]byte) (n int64) {
	for _, name := range names {
		if old, ok := d.find(name); ok {
			d.drop(name, old)
			n++
		}
	}
	return n
}

func entriesFrom(position uint64, hint int64) Range {
	return Range{From: positionSub(position, 0), To: []byte{entryRow + 1}, Hint: int(hint)}
}

// each calls fn for the entries in row order, under the rules of scan.
func (d dict) each(fn func(name, value []byte) bool) {
	d.scan(entriesFrom(0, d.Len), func(sub, value []byte) bool { return fn(d.nameOf(sub), value) })
}

func (d dict) keep(name, value []byte) entry {
	d.stage.hold(len(name) + len(value))
	return entry{append([]byte{}, name...), bytes.Clone(value)}
}

func (d dict) all() (entries []entry) {
	d.each(func(name, value []byte) bool {
		entries = append(entries, d.keep(name, value))
		return true
	})
	return entries
}

// pick returns a random entry of a dict that is not empty.
func (d dict) pick() (picked entry) {
	window := min(d.Len, pickWindow)
	skip := int64(d.stage.rand(uint64(window)))
	for _, position := range []uint64{d.stage.rand(1 << 48), 0} { // wraps around once
		d.scan(entriesFrom(position, skip+1), func(sub, value []byte) bool {
			if skip--; skip < 0 {
				picked = d.keep(d.nameOf(sub), value)
			}
			return skip >= 0
		})
		if skip < 0 {
			break
		}
	}
	return picked
}

// sample returns up to count distinct entries, or for a negative count exactly so
// many, which may repeat.
func (d dict) sample(count int64) (entries []entry) {
	s := d.stage
	switch {
	case d.Len == 0:
	case count >= d.Len:
		return d.all()
	case count > d.Len/pickWindow && count > 1: // one pass costs less than so many picks
		left := uint64(d.Len)
		d.each(func(name, value []byte) bool {
			if s.rand(left) < uint64(count)-uint64(len(entries)) {
				entries = append(entries, d.keep(name, value))
			}
			left--
			return int64(len(entries)) < count
		})
	case count < -MaxReply/replyOverhead:
		s.fail(textReplySize)
	default:
		seen := map[string]bool{}
		for int64(len(entries)) < max(count, -count) && !s.failed() {
			if e := d.pick(); !seen[string(e.name)] {
				entries, seen[string(e.name)] = append(entries, e), count > 0
			}
		}
	}
	return entries
}

// The values of hashes and sets begin with a sequence number, and their metadata is
// the last one. Redis lists small ones in insertion order, and programs rely on it.

// addLast is add with the next sequence number.
func (d dict) addLast(name, value []byte) {
	last, _ := binary.Uvarint(d.Data)
	d.addNumbered(last+1, name, value)
}

func (d dict) addNumbered(seq uint64, name, value []byte) {
	if d.stage.failed() {
		return
	}
	last, _ := binary.Uvarint(d.Data)
	d.setMeta(binary.AppendUvarint(nil, max(last, seq)))
	d.add(name, numbered(seq, value))
}

func numbered(seq uint64, value []byte) []byte {
	return append(binary.AppendUvarint(make([]byte, 0, 5+len(value)), seq), value...)
}

func sequence(value []byte) uint64 {
	seq, _ := binary.Uvarint(value)
	return seq
}

// payload returns a value without its sequence number.
func payload(value []byte) []byte {
	_, n := binary.Uvarint(value)
	return value[max(n, 0):]
}

func inInsertionOrder(entries []entry) []entry {
	slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(sequence(a.value), sequence(b.value)) })
	return entries
}
