package migrate

import "shardkv/internal/shard"

// Answers says whether a donor at config have hands out a shard for the move
// of config num. Only exactly there can the shard be frozen for that move: before,
// and until the Freeze, it is still written; after, it is gone.
func Answers(have uint64, h Shard, num uint64) Outcome {
	switch {
	case have < num:
		return Early
	case have > num:
		return Late
	case h.Status == Leaving:
		return Early
	case h.Status != BePulling || h.Num != num:
		return WrongStatus
	}
	return Done
}

// Freeze ends the service of a shard that config num took away, so that its new
// owner can pull it.
func (s *State) Freeze(id shard.ID, num uint64) Outcome {
	switch out := s.leaving(id, num); {
	case out != Done:
		return out
	case s.Shards[id].Journal.ID != 0: // it waits for its Cutover
		return WrongStatus
	}
	s.Shards[id].Status = BePulling
	return Done
}

// Accept takes a chunk that continues from and leads to next; the last one
// lets the shard serve, and one that leads back to the start restarts the copy.
// The caller applies the rows if the outcome is Done.
func (s *State) Accept(id shard.ID, from, next Cursor, last bool) Outcome {
	if int(id) >= len(s.Shards) {
		return Invalid
	}
	h := &s.Shards[id]
	if out := s.acceptable(h, from); out != Done {
		return out
	}
	if last {
		h.Status, h.Cursor = GCing, Cursor{}
		return Done
	}
	if h.Cursor = next; from.Begun() && !next.Begun() {
		h.Restart()
	}
	return Done
}

func (s *State) acceptable(h *Shard, from Cursor) Outcome {
	if h.Status != Pulling {
		return WrongStatus
	}
	switch at := h.Cursor; {
	case from.Num < at.Num:
		return Late
	case from.Num > at.Num:
		return Early
	case from != at:
		return WrongPlace
	}
	return Done
}

// Drop forgets the frozen copy of a shard that left with config num. epoch is
// that of this group which the new owner pulled from. A later config of ours
// means that it was done before, since none is taken while a shard is frozen;
// so does a later epoch, since none begins while a pull is owed.
func (s *State) Drop(id shard.ID, num, epoch uint64) Outcome {
	if int(id) >= len(s.Shards) {
		return Invalid
	}
	h := &s.Shards[id]
	switch {
	case epoch < s.Epoch:
		return Already
	case epoch != s.Epoch:
		return WrongEpoch
	case s.Config.Num < num:
		return Early
	case s.Config.Num > num:
		return Already
	case h.Status == Absent:
		return Already
	case h.Status != BePulling || h.Num != num:
		return WrongStatus
	}
	*h = Shard{}
	return Done
}

// Served ends the move of config num: the old owner has dropped its copy.
func (s *State) Served(id shard.ID, num uint64) Outcome {
	if int(id) >= len(s.Shards) {
		return Invalid
	}
	h := &s.Shards[id]
	switch {
	case s.Config.Num < num:
		return Early
	case s.Config.Num > num || h.Status == Serving:
		return Already
	case h.Status != GCing || h.Num != num:
		return WrongStatus
	}
	*h = Shard{Status: Serving, Num: h.Num, Birth: h.Birth}
	return Done
}
