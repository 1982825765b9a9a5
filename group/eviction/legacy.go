package eviction

import (
	"shardkv/group/machine"
	"shardkv/internal/cache"
	"shardkv/internal/version"
)

// TakeReads is TakeAccesses before cluster version 7, when only followers pass on their reads.
func (e *Evictor) TakeReads() (reads []cache.Use) {
	for _, a := range e.takeReads() {
		reads = append(reads, a.Use)
	}
	return reads
}

// AddReads gives the leader what TakeReads has returned at a follower. These reads do not name
// their shards, so they have a table of their own.
func (e *Evictor) AddReads(reads []cache.Use) {
	for _, use := range reads {
		if e.led(use.DB) != nil {
			e.record(use.DB).unplaced.Touch(use.Hash, e.now())
		}
	}
}

// unplacedKeys returns the number of keys for which that table has room.
func unplacedKeys(view *machine.View, db uint8) int64 {
	if view.Version() >= version.SharedRecency {
		return 0
	}
	return view.Cache(db).Keys / 2
}

// trim keeps the victims that an allowance calls for. Before cluster version 7 an Evict entry
// has no grant, and would go on until the group is within its share.
func trim(victims []cache.Victim, keys cache.Keyspace) []cache.Victim {
	for i, victim := range victims {
		size := int64(len(victim.Key)) + victim.Len
		if victim.Len == 0 {
			v, _ := keys.Get(victim.Key)
			size = cache.SizeOf(victim.Key, v)
		}
		if !keys.MayEvict(size) {
			return victims[:i]
		}
		keys.Bytes -= size
	}
	return victims
}
