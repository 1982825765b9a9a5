package store

import (
	"errors"
	"fmt"
	"hash/maphash"

	"shardkv/store/lsm"
	"shardkv/store/memtable"
)

// Batch is one transaction being built. Slices given to Put and Delete are kept
// and never change again, nor do those that Get returns.
type Batch struct {
	reading                     // at the last committed index
	own        []memtable.Write // of a row that it has twice the last counts
	place      map[string]int   // row -> position in own, as far as somebody has read: see settle
	bytes      int64
	erased     int64 // bytes of the rows that it deletes
	tombstones int64 // bytes
	err        error
	done       bool

	numSorted int   // so many of own are in sorted
	replaced  []int // positions among those that were written again since
	scans     int   // open ones

	scanned []scannedRow // the first rows of the last scan
	deleted int          // of those, in their order
}

// scannedRow spares Delete a lookup. A wrong match only skews the estimate of erased bytes.
type scannedRow struct {
	hash uint64
	size int64
}

const maxScanned = 64

var rowSeed = maphash.MakeSeed()

// Begin starts the next batch. Its reads are at the last committed index and
// see its own writes. One batch at a time.
func (s *Store) Begin() *Batch {
	db := s.db.Load()
	index, memtables := db.top()
	own := db.writes
	db.writes = nil
	return &Batch{reading: reading{db: db, index: index, memtables: memtables}, own: own, err: db.latch.Err()}
}

// settle leaves the last write of each row, and finds it a place. Only readers
// need that, and most batches have none.
func (b *Batch) settle() {
	if len(b.own) == len(b.place) {
		return
	}
	if b.place == nil {
		b.place = map[string]int{}
	}
	all, added := b.own, b.own[len(b.place):]
	b.own = b.own[:len(b.place)]
	for _, w := range added {
		if i, ok := b.place[w.Key()]; ok {
			b.bytes -= b.own[i].Size()
			b.own[i] = w
			if i < b.numSorted {
				b.replaced = append(b.replaced, i)
			}
			continue
		}
		b.place[w.Key()] = len(b.own)
		b.own = append(b.own, w)
	}
	clear(all[len(b.own):]) // or their memory would be held by the next batch
}

// Get returns the value of a row. After a fault it finds nothing, and Commit
// fails.
func (b *Batch) Get(row []byte) ([]byte, bool) {
	b.settle()
	if i, ok := b.place[string(row)]; ok {
		return b.own[i].Value, !b.own[i].Delete
	}
	if b.err != nil {
		return nil, false
	}
	value, ok, err := b.get(row)
	b.Fail(err)
	return value, ok
}

// Scan calls fn for every row with that prefix, ascending, beginning with the
// row from (included; nil = the first), until fn returns false. It sees the
// batch as it was when Scan was called. Row and value are valid during the call only.
func (b *Batch) Scan(prefix, from []byte, fn func(row, value []byte) bool) {
	b.scanWithin(memtable.Prefix(prefix, from), fn)
}

// ScanRange is Scan over the rows from lo up to but not including hi, descending if
// reverse is set. An empty bound is no bound. Deleted rows outside the bounds cost
// nothing. fn may read, write and scan the batch.
func (b *Batch) ScanRange(lo, hi []byte, reverse bool, fn func(row, value []byte) bool) {
	b.scanWithin(memtable.Bounds{Lo: string(lo), Hi: string(hi), Reverse: reverse}, fn)
}

func (b *Batch) scanWithin(bounds memtable.Bounds, fn func(row, value []byte) bool) {
	if b.err != nil {
		return
	}
	b.sort()
	b.scans++
	b.scanned = b.scanned[:0]
	b.deleted = 0
	b.Fail(b.scan(bounds, func(row, value []byte) bool {
		if len(b.scanned) < maxScanned {
			b.scanned = append(b.scanned, scannedRow{maphash.Bytes(rowSeed, row), memtable.Write{Row: row, Value: value}.Size()})
		}
		return fn(row, value)
	}, nil))
	b.scans--
}

// sort adds what was written since the last scan to sorted.
func (b *Batch) sort() {
	b.settle()
	switch {
	case b.numSorted == len(b.own) && len(b.replaced) == 0:
		return
	case b.sorted == nil:
		b.sorted = new(memtable.Sorted)
	case b.scans > 0: // they keep what they started with
		b.sorted = b.sorted.Clone()
	}
	for _, i := range b.replaced {
		b.sorted.Set(b.own[i])
	}
	for _, w := range b.own[b.numSorted:] {
		b.sorted.Set(w)
	}
	b.numSorted, b.replaced = len(b.own), b.replaced[:0]
}

// Put sets a row.
func (b *Batch) Put(row, value []byte) { b.set(memtable.Write{Row: row, Value: value}) }

// Delete removes a row, whether it is there or not. It looks what the row takes in a table,
// for Reclaim, unless it was just deleted; what has not got there yet takes nothing.
func (b *Batch) Delete(row []byte) {
	w, inMemory := b.inMemory(row)
	if size, known := b.scannedSize(row); known && !inMemory {
		b.erased += size
	} else if !w.Delete && b.err == nil {
		var value []byte
		var there bool
		if value, there, b.err = b.db.tree.Get(row, b.index); there {
			b.erased += memtable.Write{Row: row, Value: value}.Size()
		}
	}
	tombstone := memtable.Write{Row: row, Delete: true}
	b.tombstones += tombstone.Size()
	b.set(tombstone)
}

// scannedSize returns the committed size of a row, if it is the next of those that the last scan found.
func (b *Batch) scannedSize(row []byte) (size int64, known bool) {
	if b.deleted == len(b.scanned) || b.scanned[b.deleted].hash != maphash.Bytes(rowSeed, row) {
		return 0, false
	}
	b.deleted++
	_, own := b.place[string(row)]
	return b.scanned[b.deleted-1].size, !own
}

func (b *Batch) set(w memtable.Write) {
	b.Fail(checkRow(w.Row, w.Value))
	w.Value = w.Value[:len(w.Value):len(w.Value)] // whoever appends to it later gets a copy
	b.bytes += w.Size()
	b.own = append(b.own, w)
}

// Size is how many bytes of rows the batch holds.
func (b *Batch) Size() int64 { return b.bytes }

// Full says that the batch must be committed before the next entry is applied
// to it: an entry of MaxEntry bytes of rows might not fit beside what it holds.
func (b *Batch) Full() bool {
	return b.bytes+MaxEntry > maxBatchBytes || len(b.own)+entryRows > maxBatchRows
}

// Fail records that the caller cannot use a row it has read. Commit then writes
// nothing and returns err. A nil error is ignored.
func (b *Batch) Fail(err error) {
	if b.err == nil {
		b.err = err
	}
}

// Err returns the fault that the batch has met, if any.
func (b *Batch) Err() error { return b.err }

// Commit makes the batch and the meta at m.Index, which must be greater than
// the last committed index, what readers see. If the file system lacks the room
// for it (see admit) it changes nothing and returns ErrFull; the batch is kept, and
// Commit may be called again.
// After any other error the batch is at its end.
func (b *Batch) Commit(m Meta) error {
	db := b.db
	switch {
	case b.done:
		return errors.New("store: batch has ended")
	case b.err == nil && m.Index <= b.index:
		b.err = fmt.Errorf("store: batch at index %d after %d", m.Index, b.index)
	case b.err == nil && db.latch.Err() != nil:
		b.err = db.latch.Err()
	case b.err == nil:
		if err := db.admit(b.bytes); err != nil {
			return err
		}
		if db.active().Size() < db.conf.memtableLimit() {
			break
		}
		_, err := db.flush()
		db.tree.Wake()
		if errors.Is(err, ErrFull) {
			return err
		}
		b.err = err
	}
	defer b.Discard()
	if b.err != nil {
		return b.err
	}
	db.add(m, b.own)
	db.erased.Add(b.erased)
	db.burst.bytes.Add(b.erased + b.tombstones)
	db.deletedBytes.Add(b.erased)
	lsm.NoteCommit()
	return nil
}

// Discard drops a batch that will not be committed. It is idempotent.
func (b *Batch) Discard() {
	if !b.done {
		b.done = true
		if cap(b.own) <= entryRows {
			clear(b.own)
			b.db.writes = b.own[:0]
		}
		b.own, b.place, b.sorted, b.replaced, b.numSorted = nil, nil, nil, nil, 0
	}
}
