package lsm

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"time"

	"shardkv/internal/durable"
	"shardkv/store/internal/badgerx"
	"shardkv/store/internal/fault"
	"shardkv/store/internal/memtable"
	"shardkv/store/internal/sstable"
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

// Flush writes first, which sorts before all other rows, and the newest writes of
// mem to a level 0 table, all at index. The table is then durable and visible.
// throttle may be nil. The caller calls Wake when compaction may follow.
func (t *Tree) Flush(index uint64, first memtable.Write, mem *memtable.Table, throttle func(worked time.Duration) error) error {
	b := t.files.NewBuilder(t.codec(sstable.Snappy), t.flushBytes(mem.Size()), throttle)
	var key []byte
	var err error
	add := func(w memtable.Write) bool {
		key = sstable.AppendKey(key[:0], w.Row, index)
		err = b.Add(sstable.Entry{Key: key, Value: w.Value, Delete: w.Delete}, false)
		return err == nil
	}
	if add(first) {
		mem.All(index)(add)
	}
	if err != nil {
		return t.writeFailed(errors.Join(err, b.Abort()))
	}
	return t.writeFailed(t.addToL0(b))
}

// flushBytes estimates the file size for a memtable from the previous flush.
func (t *Tree) flushBytes(data int64) int64 {
	return int64(float64(data) * cmp.Or(t.flushRatio, 1))
}

func (t *Tree) addToL0(b *sstable.Builder) error {
	built, err := b.Finish()
	if err != nil {
		return err
	}
	t.flushRatio = float64(built.Size()) / float64(sstable.DataBytes(built))
	if err = durable.Sync(t.conf.Dir); err == nil {
		err = t.editManifest(func() error { return badgerx.AddToL0(t.db, built) })
	}
	if err != nil {
		return errors.Join(err, built.Close(-1)) // the file stays: the MANIFEST may name it
	}
	return errors.Join(built.DecrRef(), t.rebuildCatalog())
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
