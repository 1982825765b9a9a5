package store

import (
	"time"

	"shardkv/internal/base/durable"
	"shardkv/store/fault"
)

// Commits reuse a measurement of the free space within these limits.
const (
	sampleAge   = 100 * time.Millisecond
	sampleBytes = minReserve
)

// spaceSample is the writer's last measurement of the free space. A slightly
// stale one is harmless: commits only fill memory, and a flush measures again.
type spaceSample struct {
	at   time.Time
	free int64
	used int64 // bytes committed since
}

// covers reports whether so many more bytes may be committed without measuring.
func (s spaceSample) covers(reserve, bytes int64, now time.Time) bool {
	return s.free/2 >= reserve && s.used+bytes <= sampleBytes && now.Sub(s.at) < sampleAge
}

// admit returns ErrFull if less is free than the reserve, or than the next flush
// and compaction need. Without those, deleting rows would free nothing.
func (db *database) admit(bytes int64) error {
	want := db.conf.ReserveBytes
	if now := time.Now(); !db.space.covers(want, bytes, now) {
		free, _, err := durable.Space(db.conf.Dir)
		if err != nil {
			return err
		}
		db.space = spaceSample{at: now, free: free}
	}
	db.space.used += bytes
	if db.space.free/2 < want {
		want = max(want, db.tree.SpaceNeeded(db.active().Size()+bytes))
	}
	return fault.CheckFree(db.conf.Dir, db.space.free, want)
}
