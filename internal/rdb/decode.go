package rdb

import (
	"fmt"
	"math"
	"strconv"

	"shardkv/internal/kv"
)

// maxFieldTime is the latest expiry of a hash's field in Redis and shardkv. Valkey has later ones.
const maxFieldTime = 1<<48 - 1

// Visitor takes an item. It may keep the parts, but not the slice of them. Its error ends the decoding.
type Visitor func(item [][]byte) error

// Summary describes a decoded value.
type Summary struct {
	Type  kv.Type
	Items int64
	Bytes int64 // of the items

	EmptyAt int64 // when the last field of a hash expires, if all do
}

// decoder reads values.
type decoder struct {
	*input
	version int
	newer   bool    // the format is, so it may have unknown types
	visit   Visitor // if nil, a value that shardkv cannot hold is still read to its end

	reserve     Reserver // optional
	largestItem uint64   // see holdItem

	Summary
	refusal error // why shardkv cannot hold the value
	item    [][]byte
}

func (d *decoder) emit(parts ...[]byte) {
	d.Items++
	for _, part := range parts {
		d.Bytes += int64(len(part))
	}
	if d.visit != nil {
		d.item = append(d.item[:0], parts...)
		abortIf(d.visit(d.item))
	}
}

func (d *decoder) refuse(err error) {
	if d.visit != nil {
		abortIf(err)
	}
	if d.refusal == nil {
		d.refusal = err
	}
}

// fits refuses the value if a part of it is too large.
func (d *decoder) fits(what string, size, limit uint64) bool {
	if size > limit {
		d.refuse(TooLarge(fmt.Sprintf("its %s has %d bytes, and the limit is %d", what, size, limit)))
	}
	return size <= limit
}

func (d *decoder) elementOf(in *input, size uint64) []byte {
	in.need(size)
	if d.fits("element", size, kv.MaxLongValue) {
		d.holdItem(itemCopies * size)
		return in.take(size)
	}
	in.skip(size)
	return nil
}

func (d *decoder) element() []byte {
	content := d.openString()
	return d.elementOf(content, content.left)
}

func (d *decoder) value(encoding byte) {
	valkey := d.version == versionValkey9
	if encoding > streamActiveTimes && valkey != (encoding == hashValkeyTimes) {
		d.unknown(encoding)
	}
	switch encoding {
	case stringPlain:
		d.string()
	case listPlain, listZiplist, listOfZiplists, listOfListpacks:
		d.list(encoding)
	case setPlain, setIntegers, setListpack:
		d.set(encoding)
	case zsetText, zsetPlain, zsetZiplist, zsetListpack:
		d.zset(encoding)
	case hashPlain, hashTimes, hashValkeyTimes:
		d.hash(encoding)
	case hashZiplist, hashListpack, hashListpackTimes:
		d.packedHash(encoding)
	case streamFirst, streamCounters, streamActiveTimes, streamProducers, streamReleased:
		d.stream(encoding)
	case moduleValue:
		d.refuseType(moduleTypeName(d.length()))
		d.skipModuleData()
	case arrayValue:
		d.refuseType("array")
		d.skipArray()
	default:
		d.unknown(encoding)
	}
}

// unknown ends the decoding at a type or record that shardkv does not read.
func (d *decoder) unknown(encoding byte) {
	if name := retired[encoding]; name != "" && d.version != versionValkey9 {
		abortIf(Unreadable("it holds " + name + ", which shardkv does not read"))
	}
	if d.newer {
		abortIf(Unreadable(fmt.Sprintf("it holds the unknown type %d of a format that is newer than Redis 8.8 and Valkey 9.1", encoding)))
	}
	require(false, "a value has an unknown type")
}

func (d *decoder) string() {
	d.Type = kv.String
	content := d.openString()
	d.fits("value", content.left, kv.MaxString)
	d.holdItem(min(content.left, 2*kv.MaxValue))
	for content.left > kv.MaxValue {
		d.emit(content.take(kv.MaxValue))
	}
	d.emit(content.take(content.left))
}

func (d *decoder) list(encoding byte) {
	d.Type = kv.List
	if encoding == listZiplist {
		d.packedElements(true)
		return
	}
	for range d.length() {
		if encoding == listPlain || encoding == listOfListpacks && d.isPlainNode() {
			d.emit(d.element())
		} else {
			d.packedElements(encoding == listOfZiplists)
		}
	}
}

func (d *decoder) isPlainNode() bool {
	const plainNode, packedNode = 1, 2
	kind := d.length()
	require(kind == plainNode || kind == packedNode, "a list's node has an unknown form")
	return kind == plainNode
}

func (d *decoder) packedElements(ziplist bool) {
	for p := d.openPacked(ziplist); p.more(); {
		d.emit(p.element())
	}
}

func (d *decoder) set(encoding byte) {
	d.Type = kv.Set
	switch encoding {
	case setListpack:
		d.packedElements(false)
	case setIntegers:
		d.integerSet()
	default:
		for range d.length() {
			d.emit(d.element())
		}
	}
}

func (d *decoder) integerSet() {
	content := d.openString()
	size, count := content.unsigned(4), content.unsigned(4)
	require((size == 2 || size == 4 || size == 8) && size*count == content.left, "a set of integers has a wrong size")
	var previous int64
	for i := range count {
		n := content.signed(size)
		require(i == 0 || n > previous, "a set of integers is out of order")
		d.emit(kv.IntText(n))
		previous = n
	}
}

func (d *decoder) zset(encoding byte) {
	d.Type = kv.ZSet
	switch encoding {
	case zsetPlain:
		for range d.length() {
			d.emitScored(d.element(), math.Float64frombits(d.unsigned(8)))
		}
	case zsetText:
		for range d.length() {
			d.emitScored(d.element(), d.textScore())
		}
	default:
		for p := d.openPacked(encoding == zsetZiplist); p.more(); {
			d.emitScored(p.element(), parseScore(p.element()))
		}
	}
}

func (d *decoder) textScore() float64 {
	switch size := d.byte(); size {
	case 253:
		return math.NaN()
	case 254:
		return math.Inf(1)
	case 255:
		return math.Inf(-1)
	default:
		return parseScore(d.take(uint64(size)))
	}
}

// parseScore returns NaN for what is not a number.
func parseScore(text []byte) float64 {
	score, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		return math.NaN()
	}
	return score
}

func (d *decoder) emitScored(member []byte, score float64) {
	require(!math.IsNaN(score), "a score is not a number")
	d.emit(member, strconv.AppendFloat(nil, score, 'g', -1, 64))
}

func (d *decoder) hash(encoding byte) {
	d.Type = kv.Hash
	var earliest uint64
	if encoding == hashTimes {
		earliest = d.unsigned(8)
	}
	for range d.length() {
		var expiry int64
		if encoding == hashTimes {
			expiry = fieldTime(earliest, d.length())
		}
		field, value := d.element(), d.element()
		if encoding == hashValkeyTimes {
			expiry = valkeyFieldTime(d.signed(8))
		}
		d.emitField(field, value, expiry)
	}
}

// fieldTime reads an offset that is 1 for the earliest expiry, and 0 for none.
func fieldTime(earliest, offset uint64) int64 {
	if offset == 0 {
		return 0
	}
	return int64(earliest + offset - 1)
}

func valkeyFieldTime(ms int64) int64 {
	if ms == -1 {
		return 0
	}
	return min(max(ms, 1), maxFieldTime)
}

func (d *decoder) packedHash(encoding byte) {
	d.Type = kv.Hash
	if encoding == hashListpackTimes {
		d.skip(8) // the earliest expiry
	}
	for p := d.openPacked(encoding == hashZiplist); p.more(); {
		field, value := p.element(), p.element()
		var expiry int64
		if encoding == hashListpackTimes {
			expiry = p.integer()
		}
		d.emitField(field, value, expiry)
	}
}

func (d *decoder) emitField(field, value []byte, expiry int64) {
	require(expiry >= 0 && expiry <= maxFieldTime, "a field's expiry is out of range")
	if expiry == 0 {
		d.EmptyAt = 0
		d.emit(field, value)
		return
	}
	if d.Items == 0 || d.EmptyAt != 0 {
		d.EmptyAt = max(d.EmptyAt, expiry)
	}
	d.emit(field, value, nil, kv.IntText(expiry))
}

// FieldExpiry returns the expiry in an item of a hash, or 0.
func FieldExpiry(item [][]byte) int64 {
	if len(item) < 4 {
		return 0
	}
	return number(item[3])
}

func number(text []byte) int64 {
	n, _ := kv.ParseInt(text)
	return n
}
