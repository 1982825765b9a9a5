package machine

import (
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// KeysFrom calls fn for the keys of a shard in all databases, kv.FunctionDB too, until it returns
// false, whether they are served, locked or expired. It begins at a key
// that an earlier call has shown, or at the first if from is nil. The slices are valid during the call only.
func (v *View) KeysFrom(r Reader, s shard.ID, from *kv.Key, fn func(db uint8, key []byte, val kv.Value) bool) {
	show := func(db uint8, key []byte, val kv.Value, _ bool) bool { return fn(db, key, val) }
	dbs := kv.DBSetOf(v.Databases(r, s)...)
	dbs.Add(kv.FunctionDB)
	for db := range dbs.All() {
		if !v.scanKeys(r, everyRow(r), s, db, from, show) {
			return
		}
	}
}

// ChangedRows is a Reader.Scan that has at least the rows which differ from those of an older
// view, including the deleted ones.
type ChangedRows func(prefix, from []byte, fn func(row, value []byte, exists bool) bool)

func everyRow(r Reader) ChangedRows {
	return func(prefix, from []byte, fn func(row, value []byte, exists bool) bool) {
		r.Scan(prefix, from, func(row, value []byte) bool { return fn(row, value, true) })
	}
}

// Continues says whether a database of a shard has its keys in the same rows as in an older view
// of this replica. It has not after a move or a large flush. Flushes reuse a prefix only once its rows
// are deleted, so those then show as changes.
func (v *View) Continues(older *View, s shard.ID, db uint8) bool {
	now, before := v.shards[s], older.shards[s]
	return now.birth == before.birth && now.gens.Prefix(db) == before.gens.Prefix(db)
}

// ChangedKeysFrom is KeysFrom for the keys whose rows have changed since an older view, and for all
// keys of the databases that are in whole or do not continue it. A change of an element also changes its key's row.
func (v *View) ChangedKeysFrom(r Reader, older *View, changed ChangedRows, whole kv.DBSet, s shard.ID, from *kv.Key,
	fn func(db uint8, key []byte, val kv.Value, exists bool) bool) {
	// Most shards use only database 0, so one scan spares them a scan for each of the others.
	othersChanged := false
	others := prefixOf(dbRow, s, v.shards[s].birth)
	changed(others, others, func(_, _ []byte, _ bool) bool {
		othersChanged = true
		return false
	})
	dbs := v.table(r, s).Used()
	dbs.Add(kv.FunctionDB)
	for db := range dbs.All() {
		scan := changed
		if whole.Has(db) || !v.Continues(older, s, db) {
			scan = everyRow(r)
		} else if db != 0 && !othersChanged {
			continue
		}
		if !v.scanKeys(r, scan, s, db, from, fn) {
			return
		}
	}
}

// scanKeys shows fn the keys of a database that a scan finds, and says whether to go on.
func (v *View) scanKeys(r Reader, scan ChangedRows, s shard.ID, db uint8, from *kv.Key,
	fn func(db uint8, key []byte, val kv.Value, exists bool) bool) bool {
	if from != nil && db < from.DB {
		return true
	}
	prefix := v.keyPrefix(s, db)
	start := prefix
	if from != nil && db == from.DB {
		start = appendPlace(v.keyPrefix(s, db), []byte(from.Name))
	}
	more := true
	scan(prefix, start, func(row, value []byte, exists bool) bool {
		var val kv.Value
		if exists {
			val, more = readValue(r, row, value)
		}
		more = more && fn(db, row[len(prefix)+hashLen:], val, exists)
		return more
	})
	return more
}
