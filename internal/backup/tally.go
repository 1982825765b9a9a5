package backup

import (
	"fmt"
	"math"
	"math/big"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// Databases is a set of a shard's databases. In JSON it is a number with a bit for each.
type Databases kv.DBSet

// AllDatabases stands for a whole shard, as it did before there were high databases. No other
// set has kv.FunctionDB, which clients cannot flush.
var AllDatabases = Databases{1<<(kv.FunctionDB+1) - 1}

// Has says whether a database is in the set.
func (d Databases) Has(db uint8) bool { return d == AllDatabases || kv.DBSet(d).Has(db) }

// Union returns the databases of both sets.
func (d Databases) Union(other Databases) Databases {
	if d == AllDatabases || other == AllDatabases {
		return AllDatabases
	}
	return Databases(kv.DBSet(d).Union(kv.DBSet(other)))
}

// MarshalJSON implements json.Marshaler.
func (d Databases) MarshalJSON() ([]byte, error) {
	var mask big.Int
	for db := range kv.DBSet(d).All() {
		mask.SetBit(&mask, int(db), 1)
	}
	return mask.MarshalJSON()
}

// UnmarshalJSON implements json.Unmarshaler.
func (d *Databases) UnmarshalJSON(text []byte) error {
	const maxDigits = 78 // of 2^256
	var mask big.Int
	if len(text) > maxDigits || mask.UnmarshalJSON(text) != nil || mask.Sign() < 0 || mask.BitLen() > math.MaxUint8+1 {
		return fmt.Errorf("%.20s is no set of databases", text)
	}
	var set kv.DBSet
	for db := range mask.BitLen() {
		if mask.Bit(db) == 1 {
			set.Add(uint8(db))
		}
	}
	*d = Databases(set)
	return nil
}

// Replaced has the databases of each shard that a restore point holds whole. Their keys in
// earlier points do not count.
type Replaced map[shard.ID]Databases

// Has says whether a database of a shard is replaced.
func (r Replaced) Has(s shard.ID, db uint8) bool { return r[s].Has(db) }

// NamesHighDatabases says whether a set has a bit that release 0.4 does not know.
func (r Replaced) NamesHighDatabases() bool {
	for _, dbs := range r {
		if kv.DBSet(dbs).High() != (kv.DBSet{}) {
			return true
		}
	}
	return false
}

// Tally says how some pages change their parent. It lets a client count the keys of each cut
// without a scan, and without the shards' counters, which cost every write a lookup.
// A key counts while it is stored, even if it has expired. Libraries do not count.
type Tally struct {
	Replaced Replaced                     `json:"replaced,omitempty"`
	Keys     map[shard.ID]map[uint8]int64 `json:"keys,omitempty"` // those added less those deleted
}

func (t *Tally) replace(s shard.ID, dbs Databases) {
	if t.Replaced == nil {
		t.Replaced = Replaced{}
	}
	t.Replaced[s] = t.Replaced[s].Union(dbs)
}

func (t *Tally) count(s shard.ID, db uint8, keys int64) {
	if keys == 0 || db == kv.FunctionDB {
		return
	}
	if t.Keys == nil {
		t.Keys = map[shard.ID]map[uint8]int64{}
	}
	if t.Keys[s] == nil {
		t.Keys[s] = map[uint8]int64{}
	}
	t.Keys[s][db] += keys
}

// Add adds the tally of further pages of the same cut.
func (t *Tally) Add(other Tally) {
	for s, dbs := range other.Replaced {
		t.replace(s, dbs)
	}
	for s, counts := range other.Keys {
		for db, keys := range counts {
			t.count(s, db, keys)
		}
	}
}

// Inherit adds the parent's keys in some shards, once all their pages are added.
func (t *Tally) Inherit(parent Tally, shards []shard.ID) {
	for _, s := range shards {
		for db, keys := range parent.Keys[s] {
			if !t.Replaced.Has(s, db) {
				t.count(s, db, keys)
			}
		}
	}
}

// Total returns the sum of Keys.
func (t *Tally) Total() (total int64) {
	for _, counts := range t.Keys {
		for _, keys := range counts {
			total += keys
		}
	}
	return total
}
