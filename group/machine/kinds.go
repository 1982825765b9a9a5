package machine

import (
	"cmp"
	"fmt"
	"slices"

	"shardkv/group/databases"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// rowKind describes one kind of a shard's rows. A row is the kind's tag, the
// shard, the birth of its copy, and a place whose layout the kind defines.
type rowKind struct {
	tag byte
	// since is the first cluster version with such rows. Below it the kind is left
	// out, because even a kind without rows changes hashes and cursors.
	since version.Cluster
	// check returns an error if this release would not have written the row.
	check func(place, value []byte) error
	// derived rows are an index of other rows. They are neither hashed nor moved,
	// and need none of the fields below.
	derived bool

	// keyed places begin with the hash of a key, by which a Part divides them.
	// Other rows belong to part 0.
	keyed bool
	count func(sum *Sum, value []byte, clock int64) // optional

	phase migrate.Phase // of the move that copies these rows
	// The kinds of version 1 have fields of their own in a Chunk. All others travel in
	// Chunk.Other and have neither pack nor unpack.
	pack   func(c *Chunk, place, value []byte)
	unpack func(m *Machine, tx Tx, c Chunk) // may overwrite rows of earlier chunks
	// arrived, if set, indexes a row of Chunk.Other that has been stored.
	arrived func(m *Machine, tx Tx, row, value []byte)
	// checkPlace is check for a row that a live move deletes. deleting, if set, removes
	// such a row from the recipient's tables in memory.
	checkPlace func(place []byte) error
	deleting   func(m *Machine, s shard.ID, place []byte)
}

// rowKinds is the registry that loading, moving, hashing and cleanup read. Its
// order is that of hashes and of phases, so new kinds go at the end.
var rowKinds = []rowKind{
	{
		tag: dataRow, since: version.V1, check: checkData, keyed: true, count: countKey,
		phase: migrate.Data, pack: (*Chunk).addRow, unpack: (*Machine).putRows, checkPlace: checkDataPlace,
	},
	{
		tag: laneRow, since: version.V1, check: checkLane, count: countLane,
		phase: migrate.Lanes, pack: (*Chunk).addLane, unpack: (*Machine).putLanes, checkPlace: checkLanePlace,
		deleting: func(m *Machine, s shard.ID, place []byte) { m.dedup[s].Delete(laneOf(place)) },
	},
	{tag: hintRow, since: version.V1, check: checkHint, derived: true},
	{tag: journalRow, since: version.V2, check: checkJournal, derived: true},
	{
		tag: dbRow, since: version.V2, check: checkDBData, count: countKey,
		phase: migrate.OtherDatabases, checkPlace: checkDBPlace, arrived: (*Machine).hintExpiry,
	},
	{tag: elementRow, since: version.V2, check: anyValue(checkElementPlace), keyed: true, phase: migrate.Elements, checkPlace: checkElementPlace},
	{
		tag: cleanupRow, since: version.V2, check: anyValue(checkCleanupPlace),
		phase: migrate.Cleanup, checkPlace: checkCleanupPlace, arrived: (*Machine).hintCleanup,
	},
	{tag: counterRow, since: version.V2, check: checkCounter, phase: migrate.Counters, checkPlace: placeOfLength(1, 1), arrived: (*Machine).setLastID},
	{tag: txnRow, since: version.V2, check: anyValue(checkRecordPlace), phase: migrate.Transactions, checkPlace: checkRecordPlace},
	{
		tag: watchRow, since: version.V2, check: checkWatch, keyed: true,
		phase: migrate.Watches, checkPlace: checkWatchPlace, arrived: (*Machine).indexWatch,
	},
	{tag: tableRow, since: version.V3, check: checkTable, phase: migrate.Databases, checkPlace: checkTablePlace, arrived: (*Machine).tableArrived},
	{tag: feedRow, since: version.Feeds, check: checkFeedRow, phase: migrate.Feeds, checkPlace: checkFeedPlace},
}

func (k *rowKind) addTo(c *Chunk, place, value []byte) {
	if k.pack != nil {
		k.pack(c, place, value)
		return
	}
	c.Other = append(c.Other, Row{append([]byte{k.tag}, place...), value})
}

// contentKind returns the kind with a tag if its rows move, and otherwise nil.
func contentKind(tag byte) *rowKind {
	for i := range rowKinds {
		if k := &rowKinds[i]; k.tag == tag && !k.derived {
			return k
		}
	}
	return nil
}

// contentKinds returns the kinds that are hashed and moved at a cluster version.
func contentKinds(v version.Cluster) []rowKind {
	return slices.DeleteFunc(slices.Clone(rowKinds), func(k rowKind) bool { return k.derived || k.since > v })
}

// checkKinds looks for rows of an unknown kind, with one seek for each kind.
func checkKinds(r Seeker) (err error) {
	r.SkipScan(nil, func(row []byte) (to []byte) {
		tag := row[0]
		if tag == configRow || tag == groupRow || tag == shardRow ||
			slices.ContainsFunc(rowKinds, func(k rowKind) bool { return k.tag == tag }) {
			return []byte{tag + 1}
		}
		err = version.Unknown("rows of kind %q", tag)
		return nil
	})
	return err
}

var (
	checkDataPlace    = placeOfLength(hashLen, hashLen+kv.MaxKey)
	checkElementPlace = placeOfLength(hashLen+idLen+1, hashLen+idLen+kv.MaxSub)
	checkCleanupPlace = placeOfLength(idLen+hashLen, idLen+hashLen)
)

func placeOfLength(least, most int) func(place []byte) error {
	return func(place []byte) error {
		if len(place) < least || len(place) > most {
			return fmt.Errorf("place of %d bytes", len(place))
		}
		return nil
	}
}

func anyValue(checkPlace func([]byte) error) func(place, value []byte) error {
	return func(place, _ []byte) error { return checkPlace(place) }
}

func checkDBPlace(place []byte) error {
	prefix, rest, ok := databases.CutPrefix(place)
	if !ok || prefix == (databases.Prefix{}) {
		return fmt.Errorf("database %.1x", place)
	}
	return checkDataPlace(rest)
}

func checkDBData(place, value []byte) error {
	_, err := kv.ReadValue(value)
	return cmp.Or(checkDBPlace(place), err)
}

func checkCounter(place, value []byte) error {
	if len(place) != 1 || len(value) != idLen {
		return fmt.Errorf("counter of %d bytes with a value of %d", len(place), len(value))
	}
	return nil
}

func checkData(place, value []byte) error {
	_, err := kv.ReadValue(value)
	return cmp.Or(checkDataPlace(place), err)
}

func checkLanePlace(place []byte) error {
	if len(place) != laneLen {
		return fmt.Errorf("lane of %d bytes", len(place))
	}
	return nil
}

func checkLane(place, value []byte) error {
	_, err := readRecord(value)
	return cmp.Or(checkLanePlace(place), err)
}

func checkHint(place, value []byte) error {
	if len(place) < timeLen+hashLen || len(value) > 1 || len(value) == 1 && value[0] != dbRow && value[0] != cleanupRow && value[0] != watchRow && value[0] != tableRow {
		return fmt.Errorf("hint of %d bytes with a value of %d", len(place), len(value))
	}
	return nil
}

func countKey(sum *Sum, value []byte, clock int64) {
	if v, _ := kv.ReadValue(value); !kv.Expired(v, clock) {
		sum.Keys++
	}
}

func countLane(sum *Sum, _ []byte, _ int64) { sum.Lanes++ }

// unknownRow is the error for a row that does not decode. The store has verified
// its checksum, so it is not damaged. The text leaves out the client's key.
func unknownRow(row []byte, err error) error {
	return version.Unknown("row %x: %v", row[:min(len(row), prefixLen+hashLen)], err)
}

// known reports whether a row decoded, and otherwise fails its Reader.
func known(r Reader, row []byte, err error) bool {
	if err != nil {
		fail(r, unknownRow(row, err))
	}
	return err == nil
}

func fail(r Reader, err error) {
	f, ok := r.(interface{ Fail(error) })
	if !ok {
		panic(err)
	}
	f.Fail(err)
}

// readValue decodes a data row, or fails its Reader.
func readValue(r Reader, row, value []byte) (kv.Value, bool) {
	val, err := kv.ReadValue(value)
	return val, known(r, row, err)
}
