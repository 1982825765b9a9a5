package machine

import (
	"encoding/binary"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// Reader reads the rows of a group at one point of its log.
//
// A Reader of rows that another release may have written also needs a method
// Fail(error). It is called with a version.ErrUnknown for a row that does not
// decode, and its owner must then discard the result and the transaction, as
// after a read error. Without the method such a row is a panic.
type Reader interface {
	// Get returns the value of a row. It stays valid, in replies too that
	// outlive the transaction, and must not be changed.
	Get(row []byte) (value []byte, ok bool)
	// Scan calls fn for the rows that begin with prefix, ascending, beginning
	// at from (included), until fn returns false. Row and value are valid
	// during the call only.
	Scan(prefix, from []byte, fn func(row, value []byte) bool)
	// ScanRange scans from lo to before hi, in either direction.
	ScanRange(lo, hi []byte, reverse bool, fn func(row, value []byte) bool)
}

// Seeker is a Reader that can be told to skip rows, as a look at all shards must.
type Seeker interface {
	Reader
	// SkipScan calls fn for the first row that begins with prefix, and then for
	// the first one from the row on that fn returned, which is above, until fn
	// returns nil. Row is valid during the call only.
	SkipScan(prefix []byte, fn func(row []byte) (to []byte))
}

// Tx is the transaction an entry is applied in. Reads see its own writes;
// slices given to Put and Delete are kept, so they are not changed after. Faults
// of the disk are its owner's business.
type Tx interface {
	Reader
	Put(row, value []byte)
	Delete(row []byte)
}

// Rows of a group. Everything of a shard begins with kind, shard and the birth
// of the copy, so that a copy that left is found, and deleted, by prefix.
//
//	'c'                                        config
//	'm'                                        group: gid, epoch, clock, offset
//	's' shard                                  migrate.Shard, unless Absent
//	'd' shard birth hash key                   kv.Value of a key in the first prefix of database 0
//	'k' shard birth prefix hash key            kv.Value of a key in another prefix; see databases.Prefix
//	'f' shard birth zeros                      databases.Table
//	'e' shard birth hash id subkey             element of a collection
//	'g' shard birth id hash                    a dropped collection: the subkey that cleanup has reached
//	'n' shard birth 0                          the last id of a collection
//	't' shard birth id [part] piece            piece of a txn.Record: an intent or a decision
//	'w' shard birth hash key db                the txn.Token of a watched key, as a kv.Value
//	'o' shard birth kind id ...                the list of feeds, their outboxes and marks; see feeds.go
//	'l' shard birth lane                       record of the dedup table
//	'x' shard birth time place                 hint: a Tick visits that row then; the value is its tag, unless 'd'
//	'j' shard config offset                    journal of the live move of that config
const (
	configRow  = 'c'
	groupRow   = 'm'
	shardRow   = 's'
	dataRow    = 'd'
	laneRow    = 'l'
	hintRow    = 'x'
	journalRow = 'j'
	dbRow      = 'k'
	elementRow = 'e'
	cleanupRow = 'g'
	counterRow = 'n'
	txnRow     = 't'
	watchRow   = 'w'
	tableRow   = 'f'
	feedRow    = 'o'
)

const (
	prefixLen = 1 + 2 + 8
	hashLen   = 6
	laneLen   = 8 + 4
	timeLen   = 8
	idLen     = 8

	elementPrefixLen = prefixLen + hashLen + idLen
)

// hashBits is the width of the order in which keys are walked and moved: with
// a shard of 14 bits it makes a SCAN cursor of 62.
const hashBits = 48

func appendPrefix(b []byte, kind byte, s shard.ID, birth uint64) []byte {
	b = append(b, kind)
	b = binary.BigEndian.AppendUint16(b, uint16(s))
	return binary.BigEndian.AppendUint64(b, birth)
}

func prefixOf(kind byte, s shard.ID, birth uint64) []byte {
	return appendPrefix(make([]byte, 0, prefixLen), kind, s, birth)
}

// appendPlace appends what stands after the prefix of a data row.
func appendPlace(b, key []byte) []byte {
	return append(appendHash(b, hash48(key)), key...)
}

func appendHash(b []byte, h uint64) []byte {
	return append(b, byte(h>>40), byte(h>>32), byte(h>>24), byte(h>>16), byte(h>>8), byte(h))
}

// placeHash returns the hash that a place begins with.
func placeHash(place []byte) uint64 {
	return uint64(binary.BigEndian.Uint16(place))<<32 | uint64(binary.BigEndian.Uint32(place[2:]))
}

func appendLane(b []byte, l shard.Lane) []byte {
	b = binary.BigEndian.AppendUint64(b, l.Origin)
	return binary.BigEndian.AppendUint32(b, l.Num)
}

func laneOf(b []byte) shard.Lane {
	return shard.Lane{Origin: binary.BigEndian.Uint64(b), Num: binary.BigEndian.Uint32(b[8:])}
}

func appendTime(b []byte, at int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(at)) }

func timeOf(b []byte) int64 { return int64(binary.BigEndian.Uint64(b)) }

func hash48(key []byte) uint64 { return kv.Hash48(key) }
