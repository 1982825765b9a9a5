package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"syscall"
	"time"

	"shardkv/internal/durable"
	"shardkv/internal/failpoint"
)

// metaKey is the row that says what the others stand for.
var metaKey = []byte{ownRows, 'm'}

// mark is the meta row: enough to know the checkpoint's rows again. The whole meta
// stands in the checkpoint's file.
func (m Meta) mark() []byte {
	b := []byte{metaVersion}
	b = binary.AppendUvarint(b, m.Index)
	b = binary.AppendUvarint(b, m.Term)
	b = binary.AppendUvarint(b, m.MembershipIndex)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(m.Membership, castagnoli))
}

// write is one change of a row.
type write struct {
	row, value []byte
	delete     bool
}

// size returns about what the write takes on disk.
func (w write) size() int64 { return int64(len(w.row) + len(w.value) + rowOverhead) }

// add puts the writes of a batch into the newest layer and publishes them.
func (db *database) add(m Meta, writes []write) {
	db.writing.Lock()
	defer db.writing.Unlock()
	db.newest().add(m.Index, writes)
	db.publish(m)
}

// spill brings everything committed so far into a table, and returns the meta that
// Badger stands for then. Readers and the writer go on. Nothing is written unless half
// of the reserve stays free beside it. The caller wakes the compaction, a checkpoint only once
// it is recorded: before, a merge would keep what it replaces.
func (db *database) spill() (Meta, error) {
	db.spilling.Lock()
	defer db.spilling.Unlock()
	if err := db.fault(); err != nil {
		return Meta{}, err
	}
	if err := db.awaitPlace(); err != nil {
		return Meta{}, err
	}
	if err := room(db.conf.Dir, db.conf.ReserveBytes/2+db.newest().size()); err != nil {
		return Meta{}, err
	}
	db.writing.Lock()
	l, m := db.rotate()
	db.writing.Unlock()
	if l == nil {
		return m, nil
	}
	start := time.Now()
	failpoint.Hit("store.spill.before")
	if err := db.addTable(m, l); err != nil {
		return Meta{}, db.broken(err)
	}
	failpoint.Hit("store.spill.after")
	db.sunk(l, m)
	db.conf.Spilled(time.Since(start))
	return m, nil
}

// record calls change, which adds a record to the MANIFEST. Behind one that was torn no other
// may stand: Badger would not read it.
func (db *database) record(change func() error) error {
	db.recording.Lock()
	defer db.recording.Unlock()
	if err := db.fault(); err != nil {
		return err
	}
	if err := change(); err != nil {
		return db.broken(err)
	}
	return nil
}

// broken makes a failed write the end of the database: what became of it is
// unknown, and a restart from the checkpoint makes it good.
func (db *database) broken(err error) error {
	err = fmt.Errorf("store: write tables: %w", err)
	db.fail(err)
	return err
}

// checkpoint makes everything committed so far durable.
func (db *database) checkpoint() (Meta, error) {
	db.checkpointing.Lock()
	defer db.checkpointing.Unlock()
	defer db.compaction.wake()
	if err := db.fault(); err != nil {
		return Meta{}, err
	}
	m, err := db.spill()
	failpoint.Hit("store.checkpoint.spilled")
	if errors.Is(err, ErrFull) {
		return Meta{}, fmt.Errorf("store: checkpoint: %w", err) // the last one stands
	}
	c := record{Meta: m}
	if err == nil {
		c.Manifest, err = readManifest(db.dir)
	}
	if err == nil { // a compaction may just have written what was read
		err = durable.Sync(filepath.Join(db.dir, manifestName))
	}
	failpoint.Hit("store.checkpoint.synced")
	if err != nil {
		err = fmt.Errorf("store: checkpoint: %w", err)
		db.fail(err) // a failed fsync may have dropped the pages: the next one would lie
		return Meta{}, err
	}
	if err := durable.WriteFile(filepath.Join(db.dir, recordFile), c.encode()); err != nil {
		if errors.Is(err, syscall.ENOSPC) {
			err = errors.Join(ErrFull, err)
		}
		return Meta{}, fmt.Errorf("store: checkpoint: %w", err) // the last one stands, or this one does
	}
	failpoint.Hit("store.checkpoint.recorded")
	db.noteErased()
	db.mu.Lock()
	db.durable = m.Index
	db.mu.Unlock()
	return m, nil
}
