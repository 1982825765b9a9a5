package sim

import (
	"encoding/binary"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

// newJournal picks limits at which journals overflow, changes take several chunks, or neither.
func (w *world) newJournal() migrate.Journal {
	limits := []uint64{150, 8 << 10, 32 << 10, machine.JournalBytes}
	return migrate.Journal{ID: w.rng.Uint64() | 1, Limit: limits[w.n(len(limits))]}
}

// judgeChunks checks that a copy which had caught up needs one chunk after the freeze.
func (w *world) judgeChunks(donor *replica, chunks []machine.Chunk) {
	for _, c := range chunks {
		if !c.Live && !c.Last && donor.m.Publish().Journal(c.Shard).CaughtUp(c.From) {
			w.fail("PAUSE", "frozen shard %d needs more than one chunk", c.Shard)
		}
		w.reached[deleteSent] += len(c.Deleted)
		switch {
		case c.Restarts():
			w.reached[copyRestarted]++
		case c.Resent > 0 && c.Last:
			w.reached[tailSent]++
		case c.Resent > 0:
			w.reached[changeSent]++
		}
	}
}

// judgeJournals checks the space that journals take, and the backlog at a freeze.
func (w *world) judgeJournals(r *replica, e entry, res machine.Result) {
	v := r.m.Publish()
	for s := range shard.ID(shards) {
		j, size := v.Journal(s), 0
		if j.ID == 0 {
			continue
		}
		prefix := binary.BigEndian.AppendUint64([]byte{'j', 0, byte(s)}, v.Shard(s).Num)
		r.rows.Scan(prefix, prefix, func(row, value []byte) bool {
			size += len(row) + len(value)
			return true
		})
		if uint64(size) > j.Limit {
			w.fail("SPACE", "the journal of shard %d takes %d bytes of %d", s, size, j.Limit)
		}
	}
	if res.Kind != machine.Cutover {
		return
	}
	body := wire.NewReader(e.data[2:])
	body.Varint()
	s, at := shard.ReadID(body), migrate.ReadCursor(body)
	if j := v.Journal(s); res.Outcome == migrate.Done && (at.Phase != migrate.CatchUp || j.End-at.Offset > j.ChunkBytes()) {
		w.fail("PAUSE", "shard %d froze with a backlog of %d bytes", s, j.End-at.Offset)
	} else if res.Outcome == migrate.WrongPlace {
		w.reached[cutoverRefused]++
	}
}
