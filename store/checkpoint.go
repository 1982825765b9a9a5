package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"syscall"

	"shardkv/internal/base/durable"
	"shardkv/internal/base/failpoint"
	"shardkv/internal/version"
	"shardkv/store/lsm"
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

// checkOwnRow returns ErrUnknown for a reserved row that this program does not write.
func checkOwnRow(row, value []byte) error {
	if bytes.HasPrefix(row, []byte{ownRows}) && !(bytes.Equal(row, metaKey) && bytes.HasPrefix(value, []byte{metaVersion})) {
		return version.Unknown("reserved row %q of format %.1q", row, value)
	}
	return nil
}

// checkpoint makes everything committed so far durable.
func (db *database) checkpoint() (Meta, error) {
	db.checkpointing.Lock()
	defer db.checkpointing.Unlock()
	defer db.tree.Wake()
	if err := db.latch.Err(); err != nil {
		return Meta{}, err
	}
	m, err := db.flush()
	failpoint.Hit("store.checkpoint.spilled")
	if errors.Is(err, ErrFull) {
		return Meta{}, fmt.Errorf("store: checkpoint: %w", err) // the last one stands
	}
	c := record{Meta: m}
	if err == nil {
		c.Manifest, err = lsm.SyncManifest(db.dir)
	}
	failpoint.Hit("store.checkpoint.synced")
	if err != nil {
		err = fmt.Errorf("store: checkpoint: %w", err)
		db.latch.Set(err) // a failed fsync may have dropped the pages: the next one would lie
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
