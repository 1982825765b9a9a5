package migrate

import "shardkv/internal/shard"

// Journal describes a donor's list of the rows that changed during a live move.
// Offsets count the bytes of those rows, so a backlog is a subtraction.
type Journal struct {
	ID         uint64 // never reused; 0 = the shard has no journal
	Start, End uint64 // offsets of the oldest record that is kept, and of the next one
	Size       uint64 // bytes that the kept records take
	Limit      uint64 // of Size; beyond it the oldest records are deleted
}

// ChunkBytes returns how many bytes of changes one chunk carries.
func (j Journal) ChunkBytes() uint64 { return j.Limit / 64 }

// Continues says whether a copy at c can go on. Otherwise it has missed changes
// and must restart.
func (j Journal) Continues(c Cursor) bool {
	return !c.Begun() || c.Journal == j.ID && c.Offset >= j.Start
}

// CaughtUp says whether all that a copy at c lacks fits one small chunk.
func (j Journal) CaughtUp(c Cursor) bool {
	return c.Phase == CatchUp && j.Continues(c) && c.Offset <= j.End && j.End-c.Offset <= j.ChunkBytes()/4
}

// Track starts the journal of a shard that config num took away.
func (s *State) Track(id shard.ID, num, journal, limit uint64) Outcome {
	if out := s.leaving(id, num); out != Done {
		return out
	}
	if s.Shards[id].Journal.ID != 0 {
		return Already
	}
	s.Shards[id].Journal = Journal{ID: journal, Limit: limit}
	return Done
}

// Cutover freezes a shard that has a journal, if its copy has caught up.
func (s *State) Cutover(at Place) Outcome {
	if out := s.leaving(at.Shard, at.Cursor.Num); out != Done {
		return out
	}
	h := &s.Shards[at.Shard]
	if !h.Journal.CaughtUp(at.Cursor) {
		return WrongPlace
	}
	h.Status = BePulling
	return Done
}

// leaving returns Done if config num took a shard away and it is still served.
func (s *State) leaving(id shard.ID, num uint64) Outcome {
	if int(id) >= len(s.Shards) {
		return Invalid
	}
	switch status := s.Shards[id].Status; {
	case s.Config.Num < num:
		return Early
	case s.Config.Num > num || status == BePulling || status == Absent:
		return Already
	case status != Leaving:
		return WrongStatus
	}
	return Done
}

// restartStep is what a restart adds to a birth. It is above every config number.
const restartStep = 1 << 40

// Restart replaces the partial copy of a Pulling shard with an empty one.
func (h *Shard) Restart() {
	h.Birth += restartStep
	h.Cursor = Cursor{Num: h.Num}
}

// BirthNum returns the number of the config at which a copy began.
func BirthNum(birth uint64) uint64 { return birth % restartStep }
