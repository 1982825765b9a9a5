package store

import (
	"slices"

	"shardkv/store/fault"
	"shardkv/store/lsm"
	"shardkv/store/memtable"
)

// reading is the rows at one index: a batch's own writes over the memtables
// over the tables.
type reading struct {
	db        *database
	index     uint64
	memtables []*memtable.Table // newest first; nil in a lasting view
	sorted    *memtable.Sorted  // a batch's writes as of its last scan
}

// get reads one row. It leaves a batch's writes to the caller.
func (r *reading) get(row []byte) (value []byte, ok bool, err error) {
	if len(row) == 0 || row[0] == ownRows {
		return nil, false, nil
	}
	if err := r.db.latch.Err(); err != nil {
		return nil, false, err
	}
	if w, ok := r.inMemory(row); ok {
		return w.Value, !w.Delete, nil
	}
	return r.db.tree.Get(row, r.index)
}

// memory returns the memtables to read. It must be called before the tables are looked at, or
// a flush in between would hide rows from a lasting view.
func (r *reading) memory() []*memtable.Table {
	if r.memtables != nil {
		return r.memtables
	}
	_, memtables := r.db.top()
	return memtables
}

// inMemory returns the newest write of a row in the memtables.
func (r *reading) inMemory(row []byte) (w memtable.Write, ok bool) {
	for _, mem := range r.memory() {
		if w, ok = mem.Get(row, r.index); ok {
			break
		}
	}
	return w, ok
}

// visit is called for each row of a scan, until it returns false. Row and value are valid during the call only.
type visit = func(row, value []byte) bool

// scan visits the rows within b. An ascending scan may have a skip, where fn leaves
// a greater row to go on at, or nil for the next one.
func (r *reading) scan(b memtable.Bounds, fn visit, skip *[]byte) error {
	if b.Lo = max(b.Lo, string(rune(ownRows+1))); b.Empty() {
		return r.db.latch.Err()
	}
	run := tombstoneRun{db: r.db, index: r.index, own: r.sorted, bounds: b}
	for seek := true; seek && !run.bounds.Empty(); {
		memtables := r.memory()
		err := r.db.tree.Scan(r.index, run.bounds, func(disk *lsm.Iterator) (err error) {
			mem := memtable.NewIterator(run.own, memtables, r.index, run.bounds)
			defer mem.Close()
			seek, err = r.merge(&run, mem, disk, fn, skip)
			return err
		})
		if err != nil {
			return err
		}
	}
	run.end()
	return nil
}

// merge visits the rows of both iterators, until the end or a gap to seek past. A row in
// memory hides that on disk.
func (r *reading) merge(run *tombstoneRun, mem *memtable.Iterator, disk *lsm.Iterator, fn visit, skip *[]byte) (seek bool, err error) {
	b := run.bounds
	calling := false
	defer fault.PassPanicIf(&calling)
	for {
		newer := mem.Current()
		w, err := disk.Current()
		if err == nil {
			err = r.db.latch.Err()
		}
		if err != nil || w.Row == nil && newer.Row == nil {
			return false, err
		}
		inMemory, onDisk := !b.Before(w.Row, newer.Row), !b.Before(newer.Row, w.Row)
		if inMemory {
			w = newer
		}
		if w.Delete && run.step(w.Row) {
			return true, nil
		}
		if !w.Delete {
			if run.steps > 0 {
				run.end()
			}
			calling = true
			more := fn(slices.Clip(w.Row), w.Value)
			calling = false
			if !more {
				return false, nil
			}
			if skip != nil && *skip != nil {
				mem.SeekGE(*skip)
				disk.SeekGE(*skip)
				continue
			}
		}
		if onDisk {
			disk.Next()
		}
		if inMemory {
			mem.Next()
		}
	}
}
