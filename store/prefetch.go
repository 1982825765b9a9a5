package store

import "shardkv/store/internal/sstable"

// Cold reports whether reads have lately gone to the disk, so that Prefetch pays.
func (s *Store) Cold() bool { return sstable.StillCold() }

// Prefetch starts the disk read that a Get of row would wait for. After a Prefetch
// of each of several rows, their Gets wait for the disk together.
func (v *View) Prefetch(row []byte) {
	if v.unusable() {
		return
	}
	if _, ok := v.inMemory(row); !ok {
		v.db.tree.Prefetch(row, v.index)
	}
}
