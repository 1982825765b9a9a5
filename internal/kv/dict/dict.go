// Package dict implements hashes and sets, and the member index of sorted sets.
package dict

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"shardkv/internal/kv"
)

// Dict is a collection's map from names to values: the fields of a hash, or the
// members of a set. Its rows are ordered by a hash of the name, which gives cursors
// and random picks:
//
//	'm' hash name     value, for a name of up to maxInline bytes
//	'm' hash digest   value, for a longer one; the digest is padded to maxInline+1 bytes
//	'n' digest        the longer name, which might not fit a row beside its value
//
// It keeps the collection's Len. The fields of a hash that expire have other rows; see field.go.
type Dict struct{ *kv.Collection }

const (
	entryRow    = 'm'
	longNameRow = 'n'
	maxInline   = 128
	nameOffset  = 1 + 6

	// pickWindow neighbours share a random pick, which evens out the gaps between hashes.
	pickWindow = 32
)

// Entry is a name and its value.
type Entry struct{ Name, Value []byte }

// positionSub returns the first subkey of a 48-bit hash, with room for more bytes.
func positionSub(position uint64, more int) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 0, 8+more), entryRow<<56|position<<8)[:nameOffset]
}

func positionOf(sub []byte) uint64 {
	return uint64(binary.BigEndian.Uint16(sub[1:]))<<32 | uint64(binary.BigEndian.Uint32(sub[3:]))
}

// EntrySub returns the subkey of a name's row.
func EntrySub(name []byte) []byte {
	sub := positionSub(kv.Hash48(name), min(len(name), maxInline+1))
	if len(name) <= maxInline {
		return append(sub, name...)
	}
	digest := sha256.Sum256(name)
	return append(sub, digest[:]...)[:nameOffset+maxInline+1]
}

// Digest returns the SHA-256 of a name. That of a long one is already in its EntrySub.
func Digest(name, sub []byte) []byte {
	if len(name) > maxInline {
		return sub[nameOffset : nameOffset+sha256.Size]
	}
	digest := sha256.Sum256(name)
	return digest[:]
}

func longNameSub(sub []byte) []byte {
	return append([]byte{longNameRow}, sub[nameOffset:nameOffset+sha256.Size]...)
}

func (d Dict) nameOf(sub []byte) []byte {
	if d.TooShort(sub, nameOffset) {
		return nil
	}
	if len(sub) <= nameOffset+maxInline {
		return sub[nameOffset:]
	}
	name, _ := d.Get(longNameSub(sub))
	return name
}

// StoredEntry returns the entry that a row is part of, whether or not it is discarded.
func (d Dict) StoredEntry(sub, value []byte) (e Entry, ok bool) {
	switch {
	case sub[0] == longNameRow:
		e.Name = value
		e.Value, ok = d.GetStored(EntrySub(value))
	case sub[0] == entryRow && len(sub) > nameOffset+maxInline:
		e.Value = value
		e.Name, ok = d.GetStored(longNameSub(sub))
	case sub[0] == entryRow && len(sub) >= nameOffset:
		return Entry{sub[nameOffset:], value}, true
	}
	return e, ok
}

// Find returns the value of a name.
func (d Dict) Find(name []byte) ([]byte, bool) {
	f := d.lookUp(name)
	if !f.live {
		return nil, false
	}
	return d.numbered(f), true
}

// Has says whether a name exists.
func (d Dict) Has(name []byte) bool { return d.lookUp(name).live }

// Add stores a name that the dict does not have. It keeps both slices.
func (d Dict) Add(name, value []byte) { d.addRow(EntrySub(name), name, value) }

// AddAt is Add for a caller that has the name's EntrySub.
func (d Dict) AddAt(sub, name, value []byte) { d.addRow(sub, name, value) }

func (d Dict) addRow(sub, name, value []byte) {
	if most := d.Stage.Limits.Value; len(name) > most.Bytes {
		d.Stage.Fail(most.Text)
	}
	if d.Stage.Failed() {
		return
	}
	d.Insert(sub, value)
	if len(name) > maxInline {
		d.Insert(longNameSub(sub), name)
	}
	d.Len++
}

// Drop removes a name whose value is old.
func (d Dict) Drop(name, old []byte) { d.dropRow(EntrySub(name), name, old) }

func (d Dict) dropRow(sub, name, old []byte) {
	d.Remove(sub, old)
	if len(name) > maxInline {
		d.Remove(longNameSub(sub), name)
	}
	d.Len--
}

// delete removes names and counts those that existed.
func (d Dict) delete(names ...[]byte) (n int64) {
	d.PrefetchNames(names)
	for _, name := range names {
		if f := d.lookUp(name); f.live {
			d.remove(f)
			n++
		}
	}
	return n
}

// rowsFrom selects the rows of kind entryRow or timedRow, from a hash on.
func rowsFrom(kind byte, position uint64, hint int64) kv.Range {
	from := positionSub(position, 0)
	from[0] = kind
	return kv.Range{From: from, To: []byte{kind + 1}, Hint: int(hint)}
}

// Each calls fn for the entries in row order, the timed ones last, under the rules of Scan.
func (d Dict) Each(fn func(name, value []byte) bool) {
	more := true
	if !d.HasFieldTimes() || d.untimed() != 0 {
		d.Scan(rowsFrom(entryRow, 0, d.untimed()), func(sub, value []byte) bool {
			more = fn(d.nameOf(sub), d.resolve(sub, value))
			return more
		})
	}
	if more && d.HasFieldTimes() {
		d.eachTimed(fn)
	}
}

func (d Dict) keep(name, value []byte) Entry {
	d.Stage.Hold(len(name) + len(value))
	return Entry{d.Stage.Copy(name), d.Stage.Copy(value)}
}

func (d Dict) all() (entries []Entry) {
	count := d.count()
	d.Stage.Expect(count)
	entries = slices.Grow(entries, int(min(max(count, 0), kv.ItemsAhead)))
	d.Each(func(name, value []byte) bool {
		entries = append(entries, d.keep(name, value))
		return true
	})
	return entries
}

// pick returns one of the total entries, which are not 0, at random. In a torn dict it may find none,
// and hasRows is false if no pick ever will.
func (d Dict) pick(total int64) (picked Entry, hasRows bool) {
	if d.HasFieldTimes() {
		// The live timed fields are the last of the time index.
		if i := int64(d.Stage.Rand(uint64(total))); i < total-d.untimed() {
			f := d.timedAt(d.FieldTimes().Count - 1 - i)
			return d.keep(f.name, d.numbered(f)), true
		}
	}
	window := min(d.untimed(), pickWindow)
	skip := int64(d.Stage.Rand(uint64(window)))
	for _, position := range []uint64{d.Stage.Rand(1 << 48), 0} { // wraps around once
		d.Scan(rowsFrom(entryRow, position, skip+1), func(sub, value []byte) bool {
			hasRows = true
			if skip--; skip < 0 {
				picked = d.keep(d.nameOf(sub), d.resolve(sub, value))
			}
			return skip >= 0
		})
		if skip < 0 {
			return picked, true
		}
	}
	d.Stage.RowsMissing()
	return picked, hasRows
}

// Sample returns up to count distinct entries, or for a negative count exactly so
// many, which may repeat.
func (d Dict) Sample(count int64) []Entry { return d.sample(count, d.count()) }

// sample is Sample for a caller that has counted the entries.
func (d Dict) sample(count, total int64) (entries []Entry) {
	s := d.Stage
	switch {
	case total == 0:
	case count >= total:
		entries = d.all()
	case count > total/pickWindow && count > 1: // one pass costs less than so many picks
		entries = d.sampleInOnePass(count)
	case count < -kv.MaxReply/kv.ReplyOverhead:
		s.Fail(kv.TextReplySize)
	case -count/pickWindow > total: // one pass again; only reads repeat entries, so no log depends on it
		s.Expect(-count)
		for all := d.all(); len(all) > 0 && int64(len(entries)) < -count && !s.Failed(); {
			e := all[s.Rand(uint64(len(all)))]
			entries = append(entries, d.keep(e.Name, e.Value))
		}
	default:
		entries = d.sampleByPicks(count, total)
	}
	if len(entries) == 0 && count != 0 && total > 0 {
		s.RowsMissing()
	}
	return entries
}

func (d Dict) sampleInOnePass(count int64) (entries []Entry) {
	left := uint64(d.count())
	d.Each(func(name, value []byte) bool {
		if d.Stage.Rand(left) < uint64(count)-uint64(len(entries)) {
			entries = append(entries, d.keep(name, value))
		}
		left--
		return int64(len(entries)) < count
	})
	return entries
}

// sampleByPicks needs few picks more than count, unless rows are missing. Where it has to go on
// all the same, the limits of a logged command end it, provided that picks read anything.
func (d Dict) sampleByPicks(count, total int64) (entries []Entry) {
	s := d.Stage
	seen := map[string]bool{}
	for picks := int64(0); int64(len(entries)) < max(count, -count) && !s.Failed(); picks++ {
		if picks > 2*int64(len(entries))+pickWindow && !s.ToleratesTorn() {
			return d.sampleInOnePass(count)
		}
		e, hasRows := d.pick(total)
		if !hasRows && count > 1 {
			s.Fail(kv.TextTorn)
		}
		if !seen[string(e.Name)] {
			entries = append(entries, e)
			seen[string(e.Name)] = count > 0
		}
	}
	return entries
}

// The values of hashes and sets begin with a sequence number, and their metadata is
// the last one. Redis lists small ones in insertion order, and programs rely on it.

// addLast is Add with the next sequence number.
func (d Dict) addLast(name, value []byte) { d.set(field{name: name}, value, 0) }

func (d Dict) lastNumber() uint64 { return sequence(d.Data) }

// takeNumber notes that a sequence number is in use, and returns it.
func (d Dict) takeNumber(seq uint64) uint64 {
	d.SetData(binary.AppendUvarint(nil, max(d.lastNumber(), seq)))
	return seq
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

func inInsertionOrder(entries []Entry) []Entry {
	// A stable sort of the entries themselves takes most of the time of a large read.
	type place struct {
		seq uint64
		at  int
	}
	order := make([]place, len(entries))
	for i, e := range entries {
		order[i] = place{sequence(e.Value), i}
	}
	slices.SortFunc(order, func(a, b place) int { return cmp.Or(cmp.Compare(a.seq, b.seq), a.at-b.at) })
	sorted := make([]Entry, len(entries))
	for i, p := range order {
		sorted[i] = entries[p.at]
	}
	return sorted
}
