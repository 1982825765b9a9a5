package machine

import (
	"encoding/binary"
	"slices"

	"shardkv/group/databases"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// Tally is a partial count of a shard's keys. Keys are stored in hash order, so
// those counted so far are a uniform sample of the shard.
type Tally struct {
	Keys, Bytes int64   // Bytes: of keys and values, and of what kv.FunctionDB holds
	Expiring    int64   // keys with an expiry time
	MeanExpiry  int64   // of those, ms
	Largest     int64   // bytes of the largest key and value
	Fraction    float64 // of the hash space that is counted; 1 when complete
	DBs         [kv.LowDatabases]DBTally
	high        *[kv.Databases - kv.LowDatabases]DBTally // nil until one of them has a key
	next        string                                   // hash and key of the first row that is not counted
}

// DBTally is the part of a Tally that belongs to one database.
type DBTally struct{ Keys, Expiring, MeanExpiry int64 }

// Used returns the parts of all databases that have keys, by the numbers that clients see.
func (t *Tally) Used() map[int]DBTally {
	all := t.DBs[:]
	if t.high != nil {
		all = slices.Concat(all, t.high[:])
	}
	used := map[int]DBTally{}
	for number, db := range all {
		if db.Keys > 0 {
			used[number] = db
		}
	}
	return used
}

func (t *Tally) of(db uint8) *DBTally {
	if db < kv.LowDatabases {
		return &t.DBs[db]
	}
	if t.high == nil {
		t.high = new([kv.Databases - kv.LowDatabases]DBTally)
	}
	return &t.high[kv.DBNumber(db)-kv.LowDatabases]
}

// Count continues a tally for about so many rows or bytes of each database, whichever
// comes first. Unlike Walk it also reads a frozen shard.
func (v *View) Count(r Reader, s shard.ID, t *Tally, rows, bytes int) {
	dbs := append(v.Databases(r, s), kv.FunctionDB)
	end := ""
	scan := func(db uint8, fn func(row, value []byte)) {
		prefix, rows, bytes := v.keyPrefix(s, db), rows, bytes
		r.Scan(prefix, append(slices.Clone(prefix), t.next...), func(row, value []byte) bool {
			place := row[len(prefix):]
			if end != "" && string(place) >= end {
				return false
			} else if rows <= 0 || bytes <= 0 {
				end = string(place)
				return false
			}
			rows, bytes = rows-1, bytes-len(value)
			fn(row, value)
			return true
		})
	}
	for _, db := range dbs[1:] { // all databases must stop at one place
		scan(db, func(_, _ []byte) {})
	}
	for _, db := range dbs {
		scan(db, func(row, value []byte) {
			if val, ok := readValue(r, row, value); ok && !kv.Expired(val, v.clock) {
				t.add(row, val)
			}
		})
	}
	if t.Fraction = 1; end != "" {
		t.next, t.Fraction = end, fractionBefore([]byte(end))
	}
}

func (t *Tally) add(row []byte, val kv.Value) {
	num, place := splitKeyRow(row)
	n := int64(len(place)-hashLen+len(val.Data)) + val.Bytes
	if num == kv.FunctionDB { // It takes space, but has no keys that clients can see.
		t.Bytes += n
		return
	}
	db := t.of(num)
	t.Keys, db.Keys, t.Bytes, t.Largest = t.Keys+1, db.Keys+1, t.Bytes+n, max(t.Largest, n)
	if val.ExpireAt != 0 {
		t.Expiring, db.Expiring = t.Expiring+1, db.Expiring+1
		t.MeanExpiry += (val.ExpireAt - t.MeanExpiry) / t.Expiring
		db.MeanExpiry += (val.ExpireAt - db.MeanExpiry) / db.Expiring
	}
}

func fractionBefore(place []byte) float64 { return float64(placeHash(place)) / (1 << hashBits) }

// FractionCopied guesses how much of a shard lies before the cursor of a pull. It assumes that
// the rows of the cursor's phase hold all bytes, evenly spread. CountCopy gives the true figure.
func FractionCopied(c migrate.Cursor) float64 {
	prefix, place, _ := databases.CutPrefix([]byte(c.After))
	switch {
	case c.Phase == migrate.OtherDatabases && len(place) >= hashLen && prefix.DB == 0:
		return fractionBefore(place) // database 0 after a flush
	case c.Phase != migrate.Data && c.Phase != migrate.Elements:
		return 1
	case len(c.After) < hashLen:
		return 0
	}
	return fractionBefore([]byte(c.After))
}

// DataBytes returns the bytes of the chunk's keys and values, as a Tally counts them.
func (c Chunk) DataBytes() (n int64) {
	for _, row := range c.Rows {
		val, _ := kv.ReadValue(row.Value) // ReadChunk has checked it
		n += int64(len(row.Place)-hashLen) + bytesInRow(val)
	}
	for _, row := range c.Other {
		switch row.Place[0] {
		case dbRow:
			val, _ := kv.ReadValue(row.Value)
			_, place, _ := databases.CutPrefix(row.Place[1:])
			n += int64(len(place)-hashLen) + bytesInRow(val)
		case elementRow:
			n += int64(len(row.Place) - 1 - hashLen - idLen + len(row.Value))
		}
	}
	return n
}

// bytesInRow returns how much of a value is in the row of its key.
func bytesInRow(val kv.Value) int64 {
	if val.Packed != nil {
		return int64(len(val.Data)) + val.Bytes
	}
	return int64(len(val.Data))
}

// KeySize returns the shard of a row and about the bytes that a Tally counts for it;
// 0 bytes if the row holds no key.
func KeySize(row, value []byte) (shard.ID, int64) {
	if row[0] != dataRow && row[0] != dbRow {
		return 0, 0
	}
	val, _ := kv.ReadValue(value)
	return shard.ID(binary.BigEndian.Uint16(row[1:])), int64(len(row)-prefixLen-hashLen+len(value)-len(val.Packed)) + min(val.Bytes, 1<<30)
}

// PositionOf returns where Walk finds the key that a row belongs to. It returns false for a row
// that holds no key or element of a served shard.
func (v *View) PositionOf(row []byte) (s shard.ID, position uint64, ok bool) {
	if len(row) < prefixLen+hashLen || row[0] != dataRow && row[0] != dbRow && row[0] != elementRow {
		return 0, 0, false
	}
	s = shard.ID(binary.BigEndian.Uint16(row[1:]))
	if v.Accepts(s) != OK || v.shards[s].birth != binary.BigEndian.Uint64(row[3:]) {
		return 0, 0, false
	}
	place := row[prefixLen:]
	if row[0] == dbRow {
		_, place, _ = databases.CutPrefix(place)
	}
	if len(place) < hashLen {
		return 0, 0, false
	}
	return s, placeHash(place), true
}
