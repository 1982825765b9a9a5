package backup

import (
	"bytes"
	"errors"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

var errParentLost = errors.New("the pin of the previous restore point was lost in the middle of a shard")

// Parent is the pin of an earlier cut on the same replica.
type Parent struct {
	Pin
	Changed machine.ChangedRows // from there to the later pin
}

// has says whether the earlier cut took a shard from this group.
func (p *Parent) has(s shard.ID) bool {
	if p == nil {
		return false
	}
	_, found := slices.BinarySearch(p.Source.Shards, s)
	return found
}

// ExportChanges is Export for what differs from a parent, with a Tally. Without a parent all
// shards are replaced. Since a comparison can take long and find nothing, the page also ends
// soon after late returns true.
func ExportChanges(p Pin, parent *Parent, from Cursor, limit int, late func() bool) (Page, error) {
	unlike := p.unlike(parent)
	if unlike != "" {
		parent = nil
	}
	if from.Compared && parent == nil {
		return Page{}, errParentLost
	}
	e := newExporter(p, from, limit)
	e.parent, e.late = parent, late
	page := e.page()
	page.NoParent = unlike
	return page, nil
}

// unlike says why an unchanged key might not have the same records as in a parent, or returns "".
func (p Pin) unlike(parent *Parent) string {
	switch {
	case parent == nil:
		return ""
	case !p.exportsLike(parent.Pin):
		return "--skip-caches covers other databases, or the cluster version has changed"
	case p.View.Offset().Millis != parent.View.Offset().Millis:
		return "the hosts' clocks were corrected"
	}
	return ""
}

// comparison exports what differs in one shard.
type comparison struct {
	*exporter
	shard         shard.ID
	before, after *machine.CommittedKeys
}

// changesOfShard is wholeShard for a shard that the parent has.
func (e *exporter) changesOfShard(s shard.ID) bool {
	e.at.Compared = true
	if !e.View.Continues(e.parent.View, s, kv.FunctionDB) { // the shard has left and come back
		e.tally.replace(s, AllDatabases)
	}
	for number := range kv.Databases {
		if db := kv.DBOf(number); !e.View.Continues(e.parent.View, s, db) {
			e.tally.replace(s, Databases(kv.DBSetOf(db)))
		}
	}
	c := comparison{exporter: e, shard: s, before: e.parent.keys(s), after: e.keys(s)}
	return c.lockedKeys() && c.storedKeys()
}

// lockedKeys exports the keys of either cut's committed intents. A decision in another group
// changes those without touching their rows, and their headers do not prove equal elements.
func (c comparison) lockedKeys() bool {
	locked := append(c.after.Locked(), slices.DeleteFunc(c.before.Locked(), c.after.Locks)...)
	for ; c.at.Writes < uint(len(locked)); c.at.Writes++ {
		db, key := locked[c.at.Writes].DB, []byte(locked[c.at.Writes].Name)
		old, existed := c.previous(db, key)
		val, exists := c.after.Get(db, key)
		if !c.change(db, key, old, val, existed, exists) {
			return false
		}
	}
	return true
}

func (c comparison) storedKeys() bool {
	done, late := true, false
	var whole kv.DBSet
	if c.Source.Once && !c.parent.Source.Once {
		whole.Add(kv.FunctionDB)
	}
	c.View.ChangedKeysFrom(c.Rows, c.parent.View, c.parent.Changed, whole, c.shard, c.at.storedKey(),
		func(db uint8, key []byte, val kv.Value, exists bool) bool {
			done = !late && c.storedKey(db, key, val, exists)
			if !done {
				c.at.stopAt(db, key)
			}
			late = c.late() // It is asked after a key, so that every page makes progress.
			return done
		})
	return done
}

func (c comparison) storedKey(db uint8, key []byte, val kv.Value, exists bool) bool {
	if kv.IsRecord(db, key) && !c.Source.Once { // This only spares the lookup.
		return true
	}
	name := kv.Key{DB: db, Name: string(key)}
	if c.before.Locks(name) || c.after.Locks(name) {
		return true
	}
	old, existed := c.previous(db, key)
	if existed && exists && sameValue(old, val) {
		return true
	}
	return c.change(db, key, old, val, existed, exists)
}

// previous returns what a restore would take from the parent.
func (c comparison) previous(db uint8, key []byte) (kv.Value, bool) {
	if c.tally.Replaced.Has(c.shard, db) {
		return kv.Value{}, false
	}
	val, exists := c.before.Get(db, key)
	expiredRecord := kv.IsRecord(db, key) && kv.Expired(val, c.View.Clock()) // It needs no deletion.
	if !exists || expiredRecord || c.parent.skips(db, key, val) {
		return kv.Value{}, false
	}
	return val, true
}

// sameValue relies on kv.Value.Revision for the elements.
func sameValue(a, b kv.Value) bool {
	if !bytes.Equal(a.Data, b.Data) {
		return false
	}
	a.Data, b.Data = nil, nil
	return bytes.Equal(a.Append(nil), b.Append(nil))
}

// change exports the rest of a key or its deletion, and returns false if the page is full before.
func (c comparison) change(db uint8, key []byte, old, val kv.Value, existed, exists bool) bool {
	if c.full() {
		return false
	}
	exists = exists && !c.skips(db, key, val)
	begun, start := c.at.Offset > 0, len(c.out)
	if exists && !kv.Expired(val, c.View.Clock()) && !c.value(db, key, old, val) {
		return false
	}
	// A key also has no records if it has expired, or is torn and has no elements left.
	if existed && !begun && len(c.out) == start {
		deleted := Record{DB: db, Key: key, Deleted: true}
		c.out = deleted.Append(c.out)
	}
	if exists && !existed {
		c.tally.count(c.shard, db, 1)
	} else if existed && !exists {
		c.tally.count(c.shard, db, -1)
	}
	return true
}
