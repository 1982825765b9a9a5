package lsm

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/base/durable"
	"shardkv/store/fault"
	"shardkv/store/memtable"
	"shardkv/store/sstable"
)

// stallPoll is how often a stalled flush checks level 0.
const stallPoll = 10 * time.Millisecond

// L0Full reports whether level 0 takes no more tables. Each one slows reads
// and enlarges the next compaction.
func (t *Tree) L0Full() bool { return len(t.tables(0)) >= L0Stall }

// WaitForL0 waits until level 0 takes another table. It returns ErrFull if the
// compaction that it waits for does not fit on the disk.
func (t *Tree) WaitForL0() error {
	if !t.L0Full() {
		return nil
	}
	stalled.Add(1)
	defer stalled.Add(-1)
	for t.L0Full() && !t.closing.Load() {
		if t.scheduler.diskFull.Load() {
			if err := fault.CheckSpace(t.conf.Dir, t.pick(0).space()); err != nil {
				return fmt.Errorf("tables wait for compaction: %w", err)
			}
		}
		select {
		case <-t.conf.Latch.Done():
			return t.conf.Latch.Err()
		case <-time.After(stallPoll):
		}
	}
	return nil
}

// Flush writes first, which sorts before all other rows, and the newest writes of mem to a
// level 0 table at index. What a lasting view sees of mem is written at that view's index.
// The table is then durable and visible. throttle may be nil. The caller calls Wake when
// compaction may follow.
func (t *Tree) Flush(index uint64, first memtable.Write, mem *memtable.Table, throttle func(worked time.Duration) error) error {
	inside := slices.DeleteFunc(t.conf.Lasting(), func(at uint64) bool { return at <= mem.Base || at >= index })
	f := flusher{
		builder: t.files.NewBuilder(t.codec(sstable.Snappy), t.flushBytes(mem.Size()), throttle),
		mem:     mem,
		indexes: append(inside, index),
	}
	if f.add(first, index, false) {
		mem.All(index)(f.addRow)
	}
	if f.err != nil {
		return t.writeFailed(errors.Join(f.err, f.builder.Abort()))
	}
	return t.writeFailed(t.addToL0(f.builder, &f.prefixes))
}

// flusher copies a memtable to a table. Its methods return false after an error.
type flusher struct {
	builder  *sstable.Builder
	prefixes sstable.Prefixes
	mem      *memtable.Table
	indexes  []uint64 // at which the table will be read, ascending
	key      []byte   // reused
	err      error
}

// addRow adds a version of a row for each index, if it was written since the index before.
func (f *flusher) addRow(newest memtable.Write) bool {
	if len(f.indexes) == 1 {
		return f.add(newest, f.indexes[0], false)
	}
	older := false
	for i, index := range slices.Backward(f.indexes) {
		var since uint64
		if i > 0 {
			since = f.indexes[i-1] + 1
		}
		w, written := f.mem.Between(newest.Row, since, index)
		if written && !f.add(w, index, older) {
			return false
		}
		older = older || written
	}
	return true
}

func (f *flusher) add(w memtable.Write, index uint64, stale bool) bool {
	f.prefixes.Add(w.Row)
	f.key = sstable.AppendKey(f.key[:0], w.Row, index)
	f.err = f.builder.Add(sstable.Entry{Key: f.key, Value: w.Value, Delete: w.Delete}, stale)
	return f.err == nil
}

// flushBytes estimates the file size for a memtable from the previous flush.
func (t *Tree) flushBytes(data int64) int64 {
	return int64(float64(data) * cmp.Or(t.flushRatio, 1))
}

func (t *Tree) addToL0(b *sstable.Builder, prefixes *sstable.Prefixes) error {
	built, err := b.Finish()
	if err != nil {
		return err
	}
	prefixes.Attach(built)
	t.flushRatio = float64(built.Size()) / float64(sstable.DataBytes(built))
	if err = durable.Sync(t.conf.Dir); err == nil {
		err = t.editManifest(creation(built.ID(), 0, built.CompressionType()))
	}
	if err != nil {
		return errors.Join(err, built.Close()) // the file stays: the MANIFEST may name it
	}
	err = t.levels[0].Replace(nil, []*sstable.Table{built})
	return errors.Join(err, built.DecrRef(), t.rebuildCatalog())
}

// Ingest fills an empty tree with what rows puts, in ascending order, at index.
// The rows go straight to the bottom level. After an error, discard the tree.
func (t *Tree) Ingest(index uint64, rows func(put func(row, value []byte) error) error) error {
	out := &output{tree: t, codec: t.codec(sstable.Zstd), throttle: func(worked time.Duration) { time.Sleep(ingestPause * worked) }}
	var key []byte
	err := rows(func(row, value []byte) error {
		if index == 0 {
			return errors.New("rows at index 0")
		}
		if out.last != nil && bytes.Compare(row, out.last) <= 0 {
			return fmt.Errorf("row %q after %q", row, out.last)
		}
		key = sstable.AppendKey(key[:0], row, index)
		return out.add(sstable.Entry{Key: key, Value: value}, false)
	})
	if err == nil {
		err = out.finishTable()
	}
	if err != nil {
		return errors.Join(err, out.abort())
	}
	return t.newCompaction(0, t.bottom()).install(out.tables)
}
