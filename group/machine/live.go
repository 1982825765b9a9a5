package machine

import (
	"encoding/binary"
	"fmt"
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// Prepare returns the encoder of the entry that the donor's leader should commit
// before it calls Chunks with the same arguments, or nil. Shards that fit the answer
// are frozen. A larger one gets a journal with the ID and Limit of fresh, and is
// frozen once its copy has caught up. Cluster version 1 has no journals.
func (v *View) Prepare(r Reader, list []migrate.Place, maxBytes int, fresh migrate.Journal) func(stamp int64) []byte {
	if v.repair.Paused() {
		return nil
	}
	if v.version < version.LiveMoves {
		return v.freezeEntry(v.Unfrozen(r, list, maxBytes))
	}
	// A copy has begun without a journal only if a recovery has undone the freeze.
	live := slices.IndexFunc(list, func(at migrate.Place) bool {
		return v.leaving(at.Shard, at.Cursor.Num) && (v.journals[at.Shard].ID != 0 || at.Cursor.Begun())
	})
	if live == 0 {
		return v.liveEntry(list[0], fresh)
	} else if live > 0 {
		list = list[:live]
	}
	var small []shard.ID
	for _, c := range v.unfrozen(r, list, maxBytes) {
		if c.Last {
			small = append(small, c.Shard)
		} else if c.Shard == list[0].Shard {
			return v.liveEntry(list[0], fresh)
		}
	}
	return v.freezeEntry(small)
}

func (v *View) leaving(s shard.ID, num uint64) bool {
	return v.Shard(s).Status == migrate.Leaving && v.config.Num == num
}

func (v *View) freezeEntry(ids []shard.ID) func(int64) []byte {
	if len(ids) == 0 {
		return nil
	}
	return func(stamp int64) []byte {
		return EncodeFreeze(stamp, migrate.Lost{Num: v.config.Num, Epoch: v.epoch, Shards: ids})
	}
}

func (v *View) liveEntry(at migrate.Place, fresh migrate.Journal) func(int64) []byte {
	body, kind := at.Cursor.Append(binary.AppendUvarint(nil, uint64(at.Shard))), Cutover
	if j := v.journals[at.Shard]; j.ID == 0 {
		body, kind = binary.AppendUvarint(binary.AppendUvarint(body, fresh.ID), fresh.Limit), Track
	} else if !j.CaughtUp(at.Cursor) {
		return nil
	}
	return func(stamp int64) []byte { return append(head(kind, stamp, len(body)), body...) }
}

func (m *Machine) track(tx Tx, at migrate.Place, j migrate.Journal) migrate.Outcome {
	out := m.state.Track(at.Shard, at.Cursor.Num, j.ID, j.Limit)
	if out == migrate.Done {
		m.moved(tx, at.Shard)
	}
	return out
}

func (m *Machine) cutover(tx Tx, at migrate.Place) migrate.Outcome {
	out := m.state.Cutover(at)
	if out == migrate.Done {
		m.moved(tx, at.Shard)
		m.findNext()
		m.unwatchLanes()
	}
	return out
}

// hasChunk says whether this replica can continue a copy.
func (v *View) hasChunk(at migrate.Place) migrate.Outcome {
	if v.repair.Paused() {
		return migrate.Early // a recovery may have rewound the rows and the journal
	}
	j, c := v.journals[at.Shard], at.Cursor
	live := j.ID != 0 && v.leaving(at.Shard, c.Num)
	if out := v.answers(at.Shard, c.Num); out != migrate.Done && !live {
		return out
	}
	behind := c.Offset > j.End // its rows are older than what the copy has
	idle := live && c.Phase == migrate.CatchUp && c.Offset == j.End
	if c.Journal == j.ID && (behind || idle) {
		return migrate.Early
	}
	return migrate.Done
}

// piece returns the chunk that continues a copy: the changes to the rows that it
// has, and about maxBytes of further rows.
func (v *View) piece(r Reader, at migrate.Place, maxBytes int) Chunk {
	j := v.journals[at.Shard]
	c := Chunk{Shard: at.Shard, From: at.Cursor, Next: at.Cursor, Clock: v.clock}
	switch {
	case !j.Continues(at.Cursor):
		c.Next = migrate.Cursor{Num: at.Cursor.Num}
		return c
	case j.ID == 0:
		c.Last = v.addRows(r, &c, maxBytes)
		return c
	case at.Cursor.Begun():
		v.addChanges(r, &c, j)
	default:
		c.Next.Journal, c.Next.Offset = j.ID, j.End
	}
	c.Live = v.shards[at.Shard].status.Serves()
	c.Resent, c.Backlog = uint64(c.DataBytes()), j.End-c.Next.Offset
	if v.addRows(r, &c, maxBytes) {
		c.Next.Phase, c.Next.After = migrate.CatchUp, ""
		c.Last = !c.Live && c.Backlog == 0
	}
	return c
}

// addChanges adds the current state of the rows that the next records name. It
// skips rows that the copy has yet to reach.
func (v *View) addChanges(r Reader, c *Chunk, j migrate.Journal) {
	h, size, sent := v.shards[c.Shard], 0, map[string]bool{}
	for c.Next.Offset < j.End {
		key := journalKey(c.Shard, h.num, c.Next.Offset)
		record, _ := r.Get(key)
		if !known(r, key, checkJournal(key[prefixLen:], record)) {
			return
		}
		distance, name := splitRecord(record)
		if !known(r, key, checkName(name)) {
			return
		}
		kind, place := contentKind(name[0]), name[1:]
		row := append(prefixOf(kind.tag, c.Shard, h.birth), place...)
		needed := c.From.Covers(kind.phase, place) && !sent[string(name)]
		var value []byte
		var exists bool
		if needed {
			value, exists = r.Get(row)
			sent[string(name)] = true
		}
		if size += len(row) + len(value); uint64(size) > j.ChunkBytes() && c.Next != c.From {
			return
		}
		if exists && known(r, row, kind.check(place, value)) {
			kind.addTo(c, place, value)
		} else if needed {
			c.Deleted = append(c.Deleted, name)
		}
		c.Next.Offset += distance
	}
}

// checkName checks the tag and place of a row that moves.
func checkName(name []byte) error {
	if len(name) == 0 || contentKind(name[0]) == nil {
		return fmt.Errorf("row of kind %.1q", name)
	}
	return contentKind(name[0]).checkPlace(name[1:])
}

// deleteRows applies the deletions of a chunk, which ReadChunk has checked.
func (m *Machine) deleteRows(tx Tx, c Chunk) {
	for _, name := range c.Deleted {
		kind, place := contentKind(name[0]), name[1:]
		if kind.deleting != nil {
			kind.deleting(m, c.Shard, place)
		}
		tx.Delete(append(prefixOf(kind.tag, c.Shard, m.state.Shards[c.Shard].Birth), place...))
	}
}
