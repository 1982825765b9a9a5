package store

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4/table"

	"shardkv/internal/durable"
)

// placePoll is how often a spill looks whether level 0 has room for its table.
const placePoll = 10 * time.Millisecond

// stalled counts the spills of this process that wait for merges.
var stalled atomic.Int32

// crowded says whether level 0 takes no other table: each makes reads slower, and the next
// merge larger.
func (db *database) crowded() bool { return len(db.levels[0].list()) >= levelZeroStall }

// awaitPlace waits until level 0 takes another table. The caller holds db.spilling.
func (db *database) awaitPlace() error {
	if !db.crowded() {
		return nil
	}
	stalled.Add(1)
	defer stalled.Add(-1)
	for db.crowded() && !db.closing.Load() {
		if db.compaction.full.Load() {
			if err := room(db.conf.Dir, withMargin(sizeOf(db.plan(0).inputs()))); err != nil {
				return fmt.Errorf("tables wait to be merged: %w", err)
			}
		}
		select {
		case <-db.ended.Done():
			return db.fault()
		case <-time.After(placePoll):
		}
	}
	return nil
}

// addTable writes the rows of a layer and the meta row at m.Index into a table of level
// 0, as Badger does with its own memtables: those stay empty, since a layer is one
// already, and in order. The table is on stable storage, and seen by readers, once this
// has returned. The caller holds db.spilling.
func (db *database) addTable(m Meta, l *layer) error {
	t, err := db.writeLayer(m, l)
	if err != nil {
		return err
	}
	if err = durable.Sync(db.dir); err == nil { // the MANIFEST is about to name the file
		err = db.record(func() error { return addLevel0Table(controllerOf(db.bdb), t) })
	}
	if err != nil {
		return errors.Join(err, t.Close(-1)) // the MANIFEST may name the file: it stays
	}
	return errors.Join(t.DecrRef(), db.updateCatalog()) // Badger has a reference of its own
}

// writeLayer writes a layer and the meta row into a table that no level has yet.
func (db *database) writeLayer(m Meta, l *layer) (*table.Table, error) {
	b := db.newTable(l.size(), db.restOfSpill(l))
	key := appendKey(nil, metaKey, m.Index)
	if err := b.add(entry{key: key, value: m.mark()}, false); err != nil {
		return nil, errors.Join(err, b.abort())
	}
	for w := range l.all(m.Index) {
		key = appendKey(key[:0], w.row, m.Index)
		if err := b.add(entry{key: key, value: w.value, delete: w.delete}, false); err != nil {
			return nil, errors.Join(err, b.abort())
		}
	}
	return b.finish()
}
