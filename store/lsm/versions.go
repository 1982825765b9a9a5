package lsm

import (
	"slices"

	"github.com/dgraph-io/badger/v4/y"

	"shardkv/store/memtable"
	"shardkv/store/sstable"
)

// versionFilter passes on those entries of a compaction that a reader may still need.
type versionFilter struct {
	out        *output
	discard    uint64   // see Config.Discard
	lasting    []uint64 // see Config.Lasting
	bottommost bool

	last    []byte // the last key that a reader sees
	deleted bool   // it is a tombstone up to discard
	// tombstones has versions of the last row that are needed only if an older value is kept.
	tombstones []uint64
	dropped    int64 // bytes of the rows that were dropped under tombstones
}

// add takes the next entry. The versions of a row come newest first.
func (f *versionFilter) add(e sstable.Entry) error {
	older := y.SameKey(e.Key, f.last)
	if !older {
		f.tombstones = f.tombstones[:0]
	} else if !f.seen(e.Version(), y.ParseTs(f.last)) {
		if f.deleted {
			f.dropped += memtable.Write{Row: e.Row(), Value: e.Value}.Size()
			f.deleted = false
		}
		return nil
	}
	f.last = append(f.last[:0], e.Key...)
	f.deleted = e.Delete && e.Version() <= f.discard
	if f.deleted && f.bottommost {
		f.tombstones = append(f.tombstones, e.Version())
		return nil
	}
	for _, version := range f.tombstones {
		tombstone := sstable.Entry{Key: sstable.AppendKey(nil, e.Row(), version), Delete: true}
		if err := f.out.add(tombstone, true); err != nil {
			return err
		}
	}
	f.tombstones = f.tombstones[:0]
	return f.out.add(e, older || e.Delete)
}

// seen says whether a reader may see a version that a newer one replaces. Of equal ones the first wins.
func (f *versionFilter) seen(version, newer uint64) bool {
	if newer > f.discard {
		return version < newer
	}
	return slices.ContainsFunc(f.lasting, func(index uint64) bool { return version <= index && index < newer })
}
