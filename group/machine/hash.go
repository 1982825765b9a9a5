package machine

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// MaxParts bounds the parts into which the keys of a shard may be cut.
const MaxParts = 1 << 15

// skipBytes is how much of copies that left is read before the rest of one is skipped: small
// ones cost less than to begin reading anew.
const skipBytes = 64 << 10

// Part is one of Of equal parts of a shard's keys in walking order, counted
// from 0. The dedup table belongs to part 0. The zero value is the whole shard.
type Part struct{ Num, Of int }

// bounds returns the hashes of keys at which the part begins and ends.
func (p Part) bounds() (from, to uint64) {
	of := uint64(max(1, p.Of))
	return uint64(p.Num) << hashBits / of, uint64(p.Num+1) << hashBits / of
}

// Sum is what replicas compare of a shard, or a part of it: the hash covers
// its status and every kind of row that moves with it, and the group's log
// time and config number. Replicas at the same log index agree.
type Sum struct {
	Shard  shard.ID
	Status migrate.Status
	Hash   [32]byte
	Keys   int // that exist at the view's clock
	Lanes  int // of the dedup table
}

// Hasher sums up a range of shards, step by step, since they may be large. Rows of
// one kind are read in one go, up to a large copy that left, for to begin reading
// costs more than an empty shard.
type Hasher struct {
	view        *View
	first, last shard.ID
	part        Part
	wording     rewording
	sums        []Sum       // by shard, from first on
	hashes      []hash.Hash // likewise; nil for what is absent
	kinds       []rowKind   // left to read, the current one first
	from        []byte      // the next row
}

// NewHasher begins the sums of the same part of the shards first to last.
func NewHasher(v *View, first, last shard.ID, p Part) *Hasher {
	h := &Hasher{view: v, first: first, last: last, part: p, wording: v.hashedWording(), kinds: contentKinds(v.version)}
	if p.Num != 0 {
		h.kinds = slices.DeleteFunc(h.kinds, func(k rowKind) bool { return !k.keyed && !h.byPrefix(k.tag) })
	}
	for id := int(first); id <= int(last) && id < len(v.shards); id++ {
		held, sum := v.shards[id], hash.Hash(nil)
		if held.status != migrate.Absent {
			sum = sha256.New()
			hashNumbers(sum, uint64(v.clock), v.config.Num, uint64(held.status), held.num, held.birth)
		}
		h.sums = append(h.sums, Sum{Shard: shard.ID(id), Status: held.status})
		h.hashes = append(h.hashes, sum)
	}
	h.seek()
	return h
}

// seek goes to the first row of the current kind that may be in the range.
func (h *Hasher) seek() {
	if len(h.kinds) == 0 {
		return
	}
	tag := h.kinds[0].tag
	h.from = binary.BigEndian.AppendUint16([]byte{tag}, uint16(h.first))
	if from, _ := h.part.bounds(); from > 0 && tag != dbRow && h.first == h.last && len(h.sums) > 0 {
		h.from = appendHash(prefixOf(tag, h.first, h.view.shards[h.first].birth), from)
	}
}

// Step reads the next rows, of about maxBytes, and returns how many bytes they
// were; done says that all are in the sums. r must show the rows that the view
// stands for, and be free of faults, before the sums are believed.
func (h *Hasher) Step(r Reader, maxBytes int) (bytes int, done bool) {
	for len(h.kinds) > 0 && bytes < maxBytes {
		var next []byte // the row to go on from; nil = none of this kind
		dead := 0
		r.Scan([]byte{h.kinds[0].tag}, h.from, func(row, value []byte) bool {
			switch {
			case len(row) < prefixLen:
			case h.behind(row):
				return false
			case h.view.holds(copyOf(row)):
				if !known(r, row, h.kinds[0].check(row[prefixLen:], value)) {
					return false
				}
				if next = h.skipInPrefix(row); next != nil {
					return false
				}
				h.add(row, value)
			case dead >= skipBytes:
				next = above(row[:prefixLen])
				return false
			default:
				dead += len(row) + len(value)
			}
			if bytes += len(row) + len(value); bytes >= maxBytes {
				next = append(slices.Clone(row), 0) // the least row above it
			}
			return next == nil
		})
		if h.from = next; next == nil {
			h.next()
		}
	}
	return bytes, len(h.kinds) == 0
}

// byPrefix says whether parts divide each prefix of a kind. They do from cluster version 3 on, where
// a flush may put all keys there.
func (h *Hasher) byPrefix(tag byte) bool {
	return tag == dbRow && h.view.version >= version.DatabaseTables
}

// skipInPrefix returns the row to go on from if a row lies outside the part of its prefix, or nil.
func (h *Hasher) skipInPrefix(row []byte) []byte {
	if !h.byPrefix(row[0]) {
		return nil
	}
	_, place := splitKeyRow(row)
	prefix := row[:len(row)-len(place)]
	switch from, _ := h.part.bounds(); h.outside(place) {
	case -1:
		return appendHash(slices.Clone(prefix), from)
	case 1:
		return above(prefix)
	}
	return nil
}

// behind says whether a row, and all after it, lie behind the range.
func (h *Hasher) behind(row []byte) bool {
	s, birth := copyOf(row)
	if s != h.last || h.first != h.last {
		return s > h.last
	}
	// Of one shard the part ends it, unless the row is of a copy that left.
	return h.view.holds(s, birth) && h.kinds[0].keyed && h.outside(row[prefixLen:]) > 0
}

// outside says whether a key's place lies before (-1) or behind (1) the part.
func (h *Hasher) outside(place []byte) int {
	from, to := h.part.bounds()
	switch {
	case len(place) < hashLen:
		return 0
	case placeHash(place) < from:
		return -1
	case placeHash(place) >= to:
		return 1
	}
	return 0
}

// add takes a row into the sum of its shard; those of other parts are none of it.
func (h *Hasher) add(row, value []byte) {
	s, _ := copyOf(row)
	i := int(s - h.first)
	place := row[prefixLen:]
	if h.kinds[0].keyed && h.outside(place) != 0 {
		return
	}
	if row[0] == laneRow {
		value = h.wording.record(value)
	}
	hashNumbers(h.hashes[i], uint64(len(place)), uint64(len(value)))
	h.hashes[i].Write(place)
	h.hashes[i].Write(value)
	if count := h.kinds[0].count; count != nil && !isFlushed(row, h.view.shards[s].gens) && !(row[0] == dbRow && place[0] == kv.FunctionDB) {
		count(&h.sums[i], value, h.view.clock)
	}
}

// next goes on to the rows of the next kind.
func (h *Hasher) next() {
	for _, sum := range h.hashes {
		if sum != nil {
			hashNumbers(sum, 1<<63) // where the rows of a kind end
		}
	}
	h.kinds = h.kinds[1:]
	h.seek()
}

// Sums returns the sums of the shards that are not absent.
func (h *Hasher) Sums() (list []Sum) {
	for i, s := range h.sums {
		if h.hashes[i] != nil {
			s.Hash = [32]byte(h.hashes[i].Sum(nil))
			list = append(list, s)
		}
	}
	return list
}

func hashNumbers(h hash.Hash, nums ...uint64) {
	var b [8]byte
	for _, n := range nums {
		binary.BigEndian.PutUint64(b[:], n)
		h.Write(b[:])
	}
}
