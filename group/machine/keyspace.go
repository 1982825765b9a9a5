package machine

import (
	"encoding/binary"
	"slices"

	"shardkv/group/databases"
	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands" // every replica must know every op
	"shardkv/internal/logtime"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// appendKeyPrefix appends what the rows of the keys in a prefix begin with.
func appendKeyPrefix(b []byte, s shard.ID, birth uint64, prefix databases.Prefix) []byte {
	if prefix == (databases.Prefix{}) {
		return appendPrefix(b, dataRow, s, birth)
	}
	return prefix.Append(appendPrefix(b, dbRow, s, birth))
}

// keyPrefix returns what the rows of a database's keys begin with.
func (v *View) keyPrefix(s shard.ID, db uint8) []byte {
	return appendKeyPrefix(nil, s, v.shards[s].birth, v.shards[s].gens.Prefix(db))
}

// isFlushed says whether a row is that of a key whose database was flushed since.
func isFlushed(row []byte, gens databases.Generations) bool {
	if row[0] != dataRow && row[0] != dbRow {
		return false
	}
	prefix, _ := splitPrefix(row)
	return !gens.Live(prefix)
}

// appendElementPrefix appends what the rows of one collection begin with.
func appendElementPrefix(b []byte, s shard.ID, birth, hash, id uint64) []byte {
	return binary.BigEndian.AppendUint64(appendHash(appendPrefix(b, elementRow, s, birth), hash), id)
}

// splitKeyRow returns the database of a key's row, and its hash and key.
func splitKeyRow(row []byte) (db uint8, place []byte) {
	prefix, place := splitPrefix(row)
	return prefix.DB, place
}

// splitPrefix is splitKeyRow with the generation.
func splitPrefix(row []byte) (prefix databases.Prefix, place []byte) {
	place = row[prefixLen:]
	if row[0] == dbRow {
		prefix, place, _ = databases.CutPrefix(place)
	}
	return prefix, place
}

// rows is the kv.View of one shard.
type rows struct {
	r     Reader
	shard shard.ID
	birth uint64
	gens  databases.Generations
	row   []byte // reused by lookups

	offset logtime.Offset
}

// countedRows is all that one read needs, in one allocation.
type countedRows struct {
	rows
	lookups kv.Lookups
	version version.Cluster
	upkeep  upkeepFunc // optional
	room    [88]byte
}

func newRows(r Reader, s shard.ID, birth uint64, gens databases.Generations) *countedRows {
	v := new(countedRows)
	v.rows = rows{r: r, shard: s, birth: birth, gens: gens, row: v.room[:0]}
	return v
}

func (v *View) rows(r Reader, s shard.ID) *countedRows {
	keys := newRows(r, s, v.shards[s].birth, v.shards[s].gens)
	keys.offset = v.offset
	return keys
}

// Keyspace returns the keys of a shard, whether or not it is served or locked.
func (v *View) Keyspace(r Reader, s shard.ID) kv.View { return v.rows(r, s) }

func (v *rows) Get(db uint8, key []byte) (kv.Value, bool) {
	v.row = appendPlace(appendKeyPrefix(v.row[:0], v.shard, v.birth, v.gens.Prefix(db)), key)
	return getValue(v.r, v.row)
}

func (v *countedRows) Get(db uint8, key []byte) (kv.Value, bool) {
	value, ok := v.rows.Get(db, key)
	v.upkeep.report(v.version, db, key, value)
	return value, ok
}

func getValue(r Reader, row []byte) (kv.Value, bool) {
	value, ok := r.Get(row)
	if !ok {
		return kv.Value{}, false
	}
	return readValue(r, row, value)
}

func (v *rows) Element(_ uint8, key []byte, header kv.Value, sub []byte) ([]byte, bool) {
	if header.Packed != nil {
		return header.Packed.Get(sub)
	}
	v.row = append(appendElementPrefix(v.row[:0], v.shard, v.birth, hash48(key), header.ID), sub...)
	return v.r.Get(v.row)
}

func (v *rows) Elements(_ uint8, key []byte, header kv.Value, r kv.Range, fn func(sub, value []byte) bool) {
	if header.Packed != nil {
		header.Packed.Scan(r, fn)
		return
	}
	prefix := appendElementPrefix(make([]byte, 0, elementPrefixLen), v.shard, v.birth, hash48(key), header.ID)
	scanElements(v.r, prefix, r, fn)
}

func scanElements(r Reader, prefix []byte, bounds kv.Range, fn func(sub, value []byte) bool) {
	hi := slices.Concat(prefix, bounds.To)
	if len(bounds.To) == 0 {
		hi = above(prefix)
	}
	r.ScanRange(slices.Concat(prefix, bounds.From), hi, bounds.Reverse, func(row, value []byte) bool {
		return fn(row[elementPrefixLen:], value)
	})
}

func hasRows(r Reader, prefix []byte) (found bool) {
	r.Scan(prefix, prefix, func(_, _ []byte) bool { found = true; return false })
	return found
}

// Databases returns the databases that may have keys in a shard, ascending. It always has 0,
// and never kv.FunctionDB.
func (v *View) Databases(r Reader, s shard.ID) []uint8 {
	dbs, prefix := []uint8{0}, prefixOf(dbRow, s, v.shards[s].birth)
	if t := v.table(r, s); t != nil { // it may have prefixes other than the first, and high databases
		for db := range t.Used().All() {
			if db != 0 && hasRows(r, v.keyPrefix(s, db)) {
				dbs = append(dbs, db)
			}
		}
		return dbs
	}
	for i := 0; i < len(dbs); i++ {
		r.Scan(prefix, append(prefix, dbs[i]+1), func(row, _ []byte) bool {
			if known(r, row, checkDBPlace(row[prefixLen:])) && row[prefixLen] != kv.FunctionDB {
				dbs = append(dbs, row[prefixLen])
			}
			return false
		})
	}
	return dbs
}
