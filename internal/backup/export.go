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
	Items  []byte `json:"items"` // see kv.DumpFrom; in a patch, the next subkey
	Offset int64  `json:"offset"`

	Compared bool `json:"compared,omitempty"` // the shard was begun as a comparison with a parent
}

// Done says whether the cursor is at the end of a source.
func (c Cursor) Done(src Source) bool { return c.Shards >= uint(len(src.Shards)) }

// storedKey returns the stored key to go on at, or nil for the first.
func (c Cursor) storedKey() *kv.Key {
	if !c.AtKey {
		return nil
	}
	return &kv.Key{DB: c.DB, Name: string(c.Key)}
}

func (c *Cursor) stopAt(db uint8, key []byte) { c.AtKey, c.DB, c.Key = true, db, bytes.Clone(key) }

// maxTorn is the number of torn keys that ends a page.
const maxTorn = 100

// maxSkipped is about how many bytes of caches a page passes over, so that its request does not time out.
const maxSkipped = 32 << 20

// Export returns records of a source from a cursor on, until they have limit bytes.
// The view and rows are those of the source's pin. Expired keys are left out.
func Export(v *machine.View, rows machine.Reader, src Source, from Cursor, limit int) Page {
	page := newExporter(Pin{v, rows, src}, from, limit).page()
	page.Tally = Tally{}
	return page
}

// Pin is a source with its pinned rows.
type Pin struct {
	View   *machine.View
	Rows   machine.Reader
	Source Source
}

func (p Pin) keys(s shard.ID) *machine.CommittedKeys {
	return p.View.CommittedKeys(p.Rows, s, func(id txn.ID) bool { return slices.Contains(p.Source.Committed, id.String()) })
}

type exporter struct {
	Pin
	parent  *Parent     // optional
	late    func() bool // see ExportChanges
	at      Cursor
	limit   int
	out     []byte
	torn    []string
	skipped int // bytes
	tally   Tally
	rec     Record // reused
}

func newExporter(p Pin, from Cursor, limit int) *exporter {
	return &exporter{Pin: p, at: from, limit: limit, late: func() bool { return false }}
}

func (e *exporter) page() Page {
	if e.parent == nil {
		e.out = make([]byte, 0, e.limit+e.limit/8)
	}
	for !e.at.Done(e.Source) {
		s := e.Source.Shards[e.at.Shards]
		export := e.wholeShard
		if e.parent.has(s) {
			export = e.changesOfShard
		}
		if !export(s) {
			break
		}
		e.at = Cursor{Shards: e.at.Shards + 1}
		if e.late() {
			break
		}
	}
	return Page{Cursor: e.at, Torn: e.torn, Tally: e.tally, Records: e.out}
}

func (e *exporter) full() bool {
	return len(e.out) >= e.limit || len(e.torn) >= maxTorn || e.skipped >= maxSkipped
}

// wholeShard exports the rest of a shard, and returns false if the page is full before.
func (e *exporter) wholeShard(s shard.ID) bool {
	e.tally.replace(s, AllDatabases)
	keys := e.keys(s)
	export := func(db uint8, key []byte, val kv.Value) bool {
		if e.skips(db, key, val) {
			e.skipped += kv.RowOverhead + len(key) + val.StoredSize()
			return !e.full()
		}
		if !kv.Expired(val, e.View.Clock()) && !e.key(keys, db, key, val) {
			return false
		}
		e.tally.count(s, db, 1)
		return true
	}
	for locked := keys.Locked(); e.at.Writes < uint(len(locked)); e.at.Writes++ {
		db, key := locked[e.at.Writes].DB, []byte(locked[e.at.Writes].Name)
		if val, ok := keys.Get(db, key); ok && !export(db, key, val) {
			return false
		}
	}
	done := true
	e.View.KeysFrom(e.Rows, s, e.at.storedKey(), func(db uint8, key []byte, val kv.Value) bool {
		done = keys.Locks(kv.Key{DB: db, Name: string(key)}) || export(db, key, val)
		if !done {
			e.at.stopAt(db, key)
		}
		return done
	})
	return done
}

// key exports the rest of a key, and returns false if the page is full before.
func (e *exporter) key(keys kv.View, db uint8, key []byte, val kv.Value) bool {
	for !e.full() {
		e.rec = Record{DB: db, Key: key, Type: val.DumpType(), ExpireAt: e.View.Offset().ToWall(val.ExpireAt), Offset: e.at.Offset, Items: e.rec.Items[:0]}
		add := func(_ []byte, item [][]byte) bool { return e.rec.Add(item) }
		if e.isKeyed(db, val) {
			e.rec.Form = Keyed
			add = e.rec.AddKeyed
		}
		var torn bool
		e.at.Items, torn = kv.DumpRowsFrom(keys, db, key, val, e.at.Items, add)
		if e.rec.Form == Keyed && e.rec.Offset == 0 && e.rec.Count == 0 { // A torn key without items may still get patches.
			add(nil, nil)
		}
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
