package store

import (
	"cmp"

	"shardkv/internal/base/pins"
	"shardkv/store/fault"
	"shardkv/store/lsm"
	"shardkv/store/memtable"
)

// baseline is the state of a store when a lasting view was opened.
type baseline struct {
	store            *Store
	stored, data     int64 // see Store.TableBytes
	flushed, deleted int64 // the counters of the database
}

// Lasting is a View that may stay open for hours. It holds no memtable, and on disk only the one
// version of each row that it sees.
func (s *Store) Lasting() *View {
	v := s.newest(point{lasting: true})
	if v.err != nil {
		return v
	}
	v.lasting = &baseline{store: s, flushed: v.db.flushedBytes.Load(), deleted: v.db.deletedBytes.Load()}
	v.lasting.stored, v.lasting.data = v.db.tree.Bytes()
	return v
}

// Cost estimates what a lasting view holds on disk. It may be called beside the other methods.
func (v *View) Cost() pins.Cost {
	base := v.lasting
	if base == nil || base.store.db.Load() != v.db || v.db.latch.Err() != nil {
		return pins.Cost{Obsolete: true}
	}
	compression := float64(base.stored) / float64(max(base.data, 1))
	onDisk := func(bytes int64) int64 { return min(base.stored, int64(float64(bytes)*compression)) }
	deleted := v.db.deletedBytes.Load() - base.deleted
	flushed := v.db.flushedBytes.Load() - base.flushed
	return pins.Cost{Size: base.stored, Held: onDisk(flushed + deleted), Deleted: onDisk(deleted)}
}

// Follows says whether both views are lasting ones of the same generation, and v is the later.
// It may be called beside the other methods.
func (v *View) Follows(older *View) bool {
	return v.lasting != nil && older.lasting != nil && v.db == older.db && older.index < v.index
}

// ChangedSince returns a Scan of the rows that were written since a view which v follows, deleted
// ones included. It has every row that differs between the two, and reads no table that is older.
// Check Err of both views afterwards.
func (v *View) ChangedSince(older *View) func(prefix, from []byte, fn func(row, value []byte, exists bool) bool) {
	return func(prefix, from []byte, fn func(row, value []byte, exists bool) bool) {
		if older.unusable() { // Only an open view keeps the tombstones above it.
			return
		}
		if v.unusable() {
			return
		}
		b := memtable.Prefix(prefix, from)
		b.Lo = max(b.Lo, string(rune(ownRows+1)))
		b.Since = older.index + 1
		if b.Empty() {
			return
		}
		mem := memtable.NewIterator(nil, v.memory(), v.index, b)
		defer mem.Close()
		show := func(w *memtable.Write) bool {
			defer fault.PassPanic()
			return fn(w.Row, w.Value, !w.Delete)
		}
		v.Fail(v.db.tree.Scan(v.index, b, func(disk *lsm.Iterator) error { return v.mergeWrites(b, mem, disk, show) }))
	}
}

// mergeWrites is merge for a caller that wants the tombstones too, so it skips no gaps.
func (r *reading) mergeWrites(b memtable.Bounds, mem *memtable.Iterator, disk *lsm.Iterator, fn func(*memtable.Write) bool) error {
	for {
		newer := mem.Current()
		w, err := disk.Current()
		err = cmp.Or(err, r.db.latch.Err())
		if err != nil || w.Row == nil && newer.Row == nil {
			return err
		}
		inMemory, onDisk := !b.Before(w.Row, newer.Row), !b.Before(newer.Row, w.Row)
		if inMemory {
			w = newer
		}
		if !fn(w) {
			return nil
		}
		if onDisk {
			disk.Next()
		}
		if inMemory {
			mem.Next()
		}
	}
}
