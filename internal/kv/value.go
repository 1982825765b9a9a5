package kv

import (
	"encoding/binary"
	"math"

	"shardkv/internal/wire"
)

// The first byte of an encoded Value.
const (
	valueVersion  = 1   // a string
	headerVersion = 'c' // a collection, since cluster version 2
	layoutVersion = 'x' // a collection with a Layout, since cluster version 3
	timesVersion  = 'f' // a hash whose Layout has Times, since cluster version 4
	packedVersion = 'p' // Packed rows, and then one of the above; since cluster version 7
)

// Type is the type of a key. Its numbers are stored.
type Type uint8

// The types. All but String are collections.
const (
	String Type = iota
	Hash
	List
	Set
	ZSet
	Stream
	Paged // a long string; see long_string.go
	typeEnd
)

var typeNames = [typeEnd]string{"string", "hash", "list", "set", "zset", "stream", "paged"}

// String returns the name that TYPE answers with.
func (t Type) String() string {
	if t == Paged {
		t = String
	}
	return typeNames[t]
}

// Name returns the name that ParseType reads.
func (t Type) Name() string { return typeNames[t] }

// ParseType returns the type with a name in lower case.
func ParseType(name string) (Type, bool) {
	for t := range typeEnd {
		if typeNames[t] == name {
			return t, true
		}
	}
	return 0, false
}

// Value is what a key holds: a string, or the header of a collection.
type Value struct {
	Data     []byte // of a collection: metadata that its type defines
	ExpireAt int64  // log time, ms since the Unix epoch; 0 = never
	Type     Type

	// The rest is for collections.
	Len    int64   // elements, as a client counts them, and expired fields that are still stored
	Bytes  int64   // of all element rows
	Layout *Layout // of some large ones

	// Whoever applies a Write sets these.
	ID         uint64 // unique in the shard; 0 in a Write that creates the collection
	Revision   uint64 // counts writes, so that an equal header proves equal elements
	Tombstones int64  // element rows deleted under this ID

	// Packed is set by a View of stored rows, which needs it back in Element and Elements. In a
	// Write it is the rows before the change. Only AppendStored encodes it.
	Packed Packed
}

// Expired says whether the value is gone at log time now.
func Expired(v Value, now int64) bool {
	return v.ExpireAt != 0 && now >= v.ExpireAt || v.allFieldsExpired(now)
}

// Size returns the bytes that Append adds, or a few more.
func (v Value) Size() int {
	switch {
	case v.Type != String:
		return 2 + 6*binary.MaxVarintLen64 + v.Layout.size() + len(v.Data)
	case v.ExpireAt == 0:
		return 1 + 1 + len(v.Data)
	}
	return 1 + binary.MaxVarintLen64 + len(v.Data)
}

// Append appends the encoding of v: version, expiry, a collection's fields, data to
// the end. Equal values have equal encodings.
func (v Value) Append(b []byte) []byte {
	if v.Type == String {
		return append(binary.AppendUvarint(append(b, valueVersion), uint64(v.ExpireAt)), v.Data...)
	}
	format := byte(headerVersion)
	if v.HasFieldTimes() {
		format = timesVersion
	} else if v.Layout != nil {
		format = layoutVersion
	}
	b = wire.AppendUvarints(append(b, format),
		uint64(v.ExpireAt), uint64(v.Type), uint64(v.Len), uint64(v.Bytes), v.ID, v.Revision, uint64(v.Tombstones))
	if v.Layout != nil {
		b = v.Layout.append(b)
	}
	if format == timesVersion {
		b = v.Layout.Times.append(b)
	}
	return append(b, v.Data...)
}

// ReadValue reads what Append or AppendStored wrote; the data alias b. An error wraps
// wire.ErrMalformed.
func ReadValue(b []byte) (Value, error) {
	if len(b) >= 2 && b[0] == valueVersion && b[1] == 0 { // no expiry: by far the most
		return Value{Data: b[2:]}, nil
	}
	if len(b) > 0 && b[0] == packedVersion {
		return readPacked(b[1:])
	}
	r := wire.NewReader(b)
	format := byte(valueVersion)
	if len(b) > 0 && (b[0] == headerVersion || b[0] == layoutVersion || b[0] == timesVersion) {
		format = b[0]
	}
	r.Version(format, "value")
	v := Value{ExpireAt: int64(r.Uvarint())}
	if v.ExpireAt < 0 {
		r.Fail("expiry before the epoch")
	}
	if format != valueVersion {
		if v.Type = Type(r.Int(math.MaxUint8)); v.Type == String || v.Type >= typeEnd {
			r.Fail("collection of type %d", v.Type)
		}
		v.Len, v.Bytes = int64(r.Uvarint()), int64(r.Uvarint())
		v.ID, v.Revision, v.Tombstones = r.Uvarint(), r.Uvarint(), int64(r.Uvarint())
	}
	if format == layoutVersion || format == timesVersion {
		v.Layout = readLayout(r)
	}
	if format == timesVersion {
		v.Layout.Times = readFieldTimes(r)
	}
	v.Data = r.Rest()
	if err := r.Close(); err != nil {
		return Value{}, err
	}
	return v, nil
}

// Hash48 is FNV-1a, finished by a mixer since FNV alone leaves the high bits of
// short names alike. It is the order of rows on disk: it never changes.
func Hash48(name []byte) uint64 {
	h := uint64(14695981039346656037)
	for _, c := range name {
		h = (h ^ uint64(c)) * 1099511628211
	}
	return Mix(h) >> 16
}

// Mix spreads the bits of a number.
func Mix(h uint64) uint64 {
	h = (h ^ h>>33) * 0xff51afd7ed558ccd
	h = (h ^ h>>33) * 0xc4ceb9fe1a85ec53
	return h ^ h>>33
}
