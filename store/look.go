package store

import (
	"time"

	"shardkv/internal/durable"
)

const (
	// lookAge is how long a commit believes an earlier one's look at the free
	// space: others would have to write the reserve within it.
	lookAge = 100 * time.Millisecond
	// lookBytes is how much may be committed on the strength of one look: no
	// more than the least reserve.
	lookBytes = minReserve
)

// look is the free space as the writer last saw it. A commit adds to a layer, in
// memory: what may touch the disk, a spill above all, looks for itself. So a
// commit need not look while there was twice the reserve a moment ago, and then
// lets in little that a fresh look would have refused.
type look struct {
	at   time.Time
	free int64 // bytes of the file system
	used int64 // bytes committed on the strength of it
}

// holds says whether bytes more may be committed without another look.
func (l look) holds(reserve, bytes int64, now time.Time) bool {
	return l.free >= 2*reserve && l.used+bytes <= lookBytes && now.Sub(l.at) < lookAge
}

// admit returns ErrFull if the file system has less room than the reserve, or than the
// next merge takes once the newest layer is a table: without it deletions would give
// nothing back.
func (db *database) admit(bytes int64) error {
	if now := time.Now(); !db.seen.holds(db.conf.ReserveBytes, bytes, now) {
		free, _, err := durable.Space(db.conf.Dir)
		if err != nil {
			return err
		}
		db.seen = look{at: now, free: free}
	}
	db.seen.used += bytes
	want := db.conf.ReserveBytes
	if db.seen.free < 2*want && !db.compaction.merging.Load() {
		layer, next := db.newest().size()+bytes, db.plan(0)
		want = max(want, layer+withMargin(sizeOf(next.top)+sizeOf(next.lower.list())+layer)) // its rows may lie anywhere
	}
	return enough(db.conf.Dir, db.seen.free, want)
}
