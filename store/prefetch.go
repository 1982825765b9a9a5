package store

import "shardkv/store/sstable"

// IfCold runs prefetch if reads have lately gone to the disk. Otherwise it would only cost time.
func (s *Store) IfCold(prefetch func()) { sstable.IfCold(prefetch) }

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
