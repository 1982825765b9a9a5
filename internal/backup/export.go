package backup

import (
	"bytes"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// Cursor is a position in a Source; the zero value is its start. In each shard, the
// keys that committed intents write precede the other keys.
type Cursor struct {
	Shards uint   `json:"shards"` // that are done
	Writes uint   `json:"writes"` // of intents, that are done
	AtKey  bool   `json:"at_key"` // DB and Key name the stored key to go on at
	DB     uint8  `json:"db"`
	Key    []byte `json:"key"`
	Items  []byte `json:"items"` // see kv.DumpFrom
	Offset int64  `json:"offset"`
}

// Done says whether the cursor is at the end of a source.
func (c Cursor) Done(src Source) bool { return c.Shards >= uint(len(src.Shards)) }

// maxTorn is the number of torn keys that ends a page.
const maxTorn = 100

// Export returns records of a source from a cursor on, until they have limit bytes.
// The view and rows are those of the source's pin. Expired keys are left out.
func Export(v *machine.View, rows machine.Reader, src Source, from Cursor, limit int) Page {
	e := exporter{view: v, rows: rows, at: from, limit: limit, out: make([]byte, 0, limit+limit/8)}
	committed := func(id txn.ID) bool { return slices.Contains(src.Committed, id.String()) }
	for !e.at.Done(src) {
		s := src.Shards[e.at.Shards]
		if !e.shard(s, v.CommittedKeys(rows, s, committed)) {
			break
		}
		e.at = Cursor{Shards: e.at.Shards + 1}
	}
	return Page{e.at, e.torn, e.out}
}

type exporter struct {
	view  *machine.View
	rows  machine.Reader
	at    Cursor
	limit int
	out   []byte
	torn  []string
	rec   Record // reused
}

// shard exports the rest of a shard, and returns false if the page is full before.
func (e *exporter) shard(s shard.ID, keys *machine.CommittedKeys) bool {
	for locked := keys.Locked(); e.at.Writes < uint(len(locked)); e.at.Writes++ {
		db, key := locked[e.at.Writes].DB, []byte(locked[e.at.Writes].Name)
		if val, ok := keys.Get(db, key); ok && !e.key(keys, db, key, val) {
			return false
		}
	}
	var from *kv.Key
	if e.at.AtKey {
		from = &kv.Key{DB: e.at.DB, Name: string(e.at.Key)}
	}
	done := true
	e.view.KeysFrom(e.rows, s, from, func(db uint8, key []byte, val kv.Value) bool {
		if done = keys.Locks(kv.Key{DB: db, Name: string(key)}) || e.key(keys, db, key, val); !done {
			e.at.AtKey, e.at.DB, e.at.Key = true, db, bytes.Clone(key)
		}
		return done
	})
	return done
}

// key exports the rest of a key, and returns false if the page is full before.
func (e *exporter) key(keys kv.View, db uint8, key []byte, val kv.Value) bool {
	if kv.Expired(val, e.view.Clock()) {
		return true
	}
	for len(e.out) < e.limit && len(e.torn) < maxTorn {
		e.rec = Record{DB: db, Key: key, Type: val.Type, ExpireAt: val.ExpireAt, Offset: e.at.Offset, Items: e.rec.Items[:0]}
		var torn bool
		e.at.Items, torn = kv.DumpFrom(keys, db, key, val, e.at.Items, e.rec.Add)
		if torn {
			e.torn = append(e.torn, kv.Key{DB: db, Name: string(key)}.Quoted())
		}
		if e.rec.Count > 0 {
			e.out = e.rec.Append(e.out)
		}
		if e.at.Items == nil {
			e.at.Offset = 0
			return true
		}
		e.at.Offset += int64(e.rec.Count)
	}
	return false
}
