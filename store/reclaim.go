package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"shardkv/store/fault"
	"shardkv/store/memtable"
)

// DeletePrefixes deletes up to max rows that begin with one of the prefixes,
// which ascend, and are not below from (nil = all), at the last committed index.
// It returns how many and where to go on; nil = none are left. Going on from there
// spares it the rows that are deleted already. It is for rows that no reader and
// no entry will ever look at again: views see them vanish. It may run beside the
// writer. A crash may bring some back; whoever looks for dead rows after a start
// finds them.
func (s *Store) DeletePrefixes(prefixes [][]byte, from []byte, max int) (n int, next []byte, err error) {
	s.busy.RLock()
	defer s.busy.RUnlock()
	for i, prefix := range prefixes {
		if err := checkRow(prefix, nil); err != nil {
			return 0, nil, err
		}
		if i > 0 && bytes.Compare(prefixes[i-1], prefix) > 0 {
			return 0, nil, fmt.Errorf("store: prefix %q does not stand in order", prefix)
		}
	}
	// Deletes are what makes room, so they may use half of the reserve.
	if err := fault.CheckSpace(s.conf.Dir, s.conf.ReserveBytes/2); err != nil {
		return 0, nil, err
	}
	v := s.View()
	defer v.Close()
	if v.err != nil {
		return 0, nil, v.err
	}
	deletes, size, err := v.dead(prefixes, from, max)
	if err != nil || len(deletes) == 0 {
		return 0, nil, err
	}
	v.db.addBetween(deletes)
	if len(deletes) == max {
		next = append(slices.Clone(deletes[max-1].Row), 0) // the least row above it
	}
	v.db.owe(size)
	v.db.deletedBytes.Add(size)
	if v.db.active().Size() >= v.db.conf.memtableLimit() {
		if _, err := v.db.checkpoint(); err != nil {
			return len(deletes), next, err
		}
	}
	return len(deletes), next, nil
}

// dead returns deletions of up to max rows that begin with one of the prefixes,
// from a row on, and their bytes.
func (v *View) dead(prefixes [][]byte, from []byte, max int) (deletes []memtable.Write, size int64, err error) {
	if len(prefixes) == 0 || max <= 0 {
		return nil, 0, nil
	}
	if bytes.Compare(from, prefixes[0]) < 0 {
		from = prefixes[0]
	}
	var to []byte
	err = v.scan(memtable.Prefix(nil, from), func(row, value []byte) bool {
		to = nil
		for !bytes.HasPrefix(row, prefixes[0]) {
			if bytes.Compare(row, prefixes[0]) < 0 {
				to = prefixes[0]
				return true
			}
			if prefixes = prefixes[1:]; len(prefixes) == 0 {
				return false
			}
		}
		deletes = append(deletes, memtable.Write{Row: bytes.Clone(row), Delete: true})
		size += memtable.Write{Row: row, Value: value}.Size()
		return len(deletes) < max
	}, &to)
	return deletes, size, err
}

// addBetween adds deletions of dead rows at the last committed index, between
// two batches of the writer. The versions equal to that index that exist already
// are other rows' or dead ones.
func (db *database) addBetween(deletes []memtable.Write) {
	db.writing.Lock()
	defer db.writing.Unlock()
	m := db.meta()
	db.active().Add(m.Index, deletes)
}

// worthwhile is how many bytes have to be deleted, or Reclaim costs more than it gives.
const worthwhile = 32 << 20

// owedFile is there, empty, while a Reclaim is worthwhile. After a restart nothing else says so:
// the rows are deleted already.
const owedFile = "RECLAIM"

// owe adds to the bytes that a Reclaim would give back. The next flush syncs the directory.
func (db *database) owe(bytes int64) {
	now, path := db.owed.Add(bytes), filepath.Join(db.dir, owedFile)
	var err error
	switch before := now - bytes; {
	case before < worthwhile && now >= worthwhile:
		err = os.WriteFile(path, nil, 0o644)
	case before >= worthwhile && now < worthwhile:
		err = os.Remove(path)
	}
	if err != nil { // that costs space or time, and only after a restart
		db.conf.Log.Warn("note whether space is to be reclaimed", "reason", err)
	}
}

// Reclaim gives the bytes of deleted rows back to the file system, as far as open views
// allow: compactions would come by them only after many more writes. It does nothing for less than
// 32 MiB, before a restart or since, or 4 MiB once batches have stopped deleting. What DeletePrefixes
// has deleted always counts; what batches have, once it is a share of the store, a smaller one if
// the disk is short of space.
// Readers and the writer go on meanwhile. It checkpoints first.
func (s *Store) Reclaim(ctx context.Context, short bool) error {
	s.busy.RLock()
	defer s.busy.RUnlock()
	db, share := s.db.Load(), int64(erasedShare)
	if short {
		share = shortShare
		db.tree.PurgeRecycled()
	}
	_, data := db.tree.Bytes()
	if bytes := db.erased.Load(); bytes >= worthwhile && bytes >= data/share {
		db.takeErased(bytes)
		db.owe(bytes)
	}
	before := db.owed.Load()
	garbage := min(db.burst.ended(), db.erased.Load()+db.tree.UpperBytes())
	if before < worthwhile && garbage < max(minBurst, data/share) {
		return db.latch.Err()
	}
	db.burst.reset()
	if err := db.compact(ctx); err != nil {
		return err
	}
	db.tree.PurgeRecycled()
	db.owe(-before)
	return nil
}

// compact drops what is deleted and nobody can see.
func (db *database) compact(ctx context.Context) error {
	if !db.reclaiming.TryLock() {
		return errors.New("store: reclaim: already running")
	}
	defer db.reclaiming.Unlock()
	m, err := db.checkpoint()
	if err != nil || m.Index == 0 {
		return err
	}
	if err := db.tree.CompactTombstones(ctx); err != nil {
		return fmt.Errorf("store: reclaim: %w", err)
	}
	return nil
}
