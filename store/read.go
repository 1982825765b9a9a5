package store

import (
	"bytes"
	"cmp"
	"slices"

	"shardkv/store/internal/fault"
	"shardkv/store/internal/lsm"
	"shardkv/store/internal/memtable"
)

// reading is the rows at one index: a batch's own writes over the memtables
// over the tables.
type reading struct {
	db        *database
	index     uint64
	memtables []*memtable.Table // newest first
	own       []memtable.Write
}

// get reads one row. It leaves own to the caller.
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

// inMemory returns the newest write of a row in the memtables.
func (r *reading) inMemory(row []byte) (w memtable.Write, ok bool) {
	for _, mem := range r.memtables {
		if w, ok = mem.Get(row, r.index); ok {
			break
		}
	}
	return w, ok
}

// visit is called for each row of a scan; row and value are valid during the call
// only. The scan goes on while it returns more: with the next row if to is nil,
// else with the first row from to on, which must be greater.
type visit func(row, value []byte) (to []byte, more bool)

// scan visits the rows with a prefix, from inclusive.
func (r *reading) scan(prefix, from []byte, fn visit) error {
	start := slices.MaxFunc([][]byte{prefix, from, {ownRows + 1}}, bytes.Compare)
	return r.db.tree.Scan(r.index, prefix, start, func(disk *lsm.Iterator) error {
		return r.merge(memtable.NewIterator(r.own, r.memtables, r.index, prefix, start), disk, fn)
	})
}

// merge visits the rows of both iterators. A row in memory hides that on disk.
func (r *reading) merge(mem *memtable.Iterator, disk *lsm.Iterator, fn visit) error {
	for {
		newer := mem.Current()
		w, err := disk.Current()
		if err = cmp.Or(err, r.db.latch.Err()); err != nil || w.Row == nil && newer.Row == nil {
			return err
		}
		order := 1 // of the row on disk against that in memory
		if newer.Row == nil {
			order = -1
		} else if w.Row != nil {
			order = bytes.Compare(w.Row, newer.Row)
		}
		if order >= 0 {
			w = newer
		}
		to, more := call(fn, w)
		if !more {
			return nil
		}
		if to != nil {
			mem.SeekGE(to)
			disk.SeekGE(to)
			continue
		}
		if order <= 0 {
			disk.Next()
		}
		if order >= 0 {
			mem.Next()
		}
	}
}

// call shows fn a row unless it is deleted.
func call(fn visit, w memtable.Write) (to []byte, more bool) {
	if w.Delete {
		return nil, true
	}
	defer fault.PassPanic()
	return fn(slices.Clip(w.Row), w.Value)
}
