package supervisor

import (
	"errors"

	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/local/datadir"
)

var errRecovery = consensus.ErrRecovering

// Fence stops a replica from before a recovery, the survivor too, and hides it at
// once. It is for datadir.Recoveries.Fence.
func (s *Supervisor) Fence(gid shard.GID, rec datadir.Recovery) {
	for _, sl := range s.all() {
		if st := sl.state.Load(); sl.dir.GID == gid && st.replica != nil && sl.dir.ID().Predates(rec) {
			sl.state.CompareAndSwap(st, &state{fault: errRecovery})
			st.replica.Stop(errRecovery)
		}
	}
}

// enterRecovery brings a closed replica to its group's latest recovery, or
// condemns it: its log may contradict the survivor's.
func (s *Supervisor) enterRecovery(sl *slot) error {
	rec, id := s.cfg.Dir.Recoveries.Get(sl.dir.GID), sl.dir.ID()
	if !id.Predates(rec) {
		return nil
	}
	untouched, err := sl.dir.Untouched()
	if err != nil {
		return err
	}
	if untouched || rec.Survivor == id.ServerID {
		return sl.dir.EnterRecovery(rec)
	}
	why := "is fenced (its group was recovered from another replica)"
	if rec.Survivor == "" {
		why = "is fenced (its group was abandoned)"
	}
	sl.dir.Condemn(why)
	sl.saveVerdict(nil)
	return errors.New(why)
}

// publish shows an open replica to the node, unless Fence has missed it while it opened.
func (s *Supervisor) publish(sl *slot, r replica) {
	s.cfg.Dir.Recoveries.With(sl.dir.GID, func(rec datadir.Recovery) {
		if sl.dir.ID().Predates(rec) {
			r.Stop(errRecovery)
		} else {
			sl.set(r, nil)
		}
	})
}

// abandoned says whether the replica's group will never have a majority again.
func (s *Supervisor) abandoned(sl *slot) bool {
	rec, id := s.cfg.Dir.Recoveries.Get(sl.dir.GID), sl.dir.ID()
	return rec.Survivor == "" && id.Epoch > 0 && id.Predates(rec)
}

// ReplicaID returns the identity of a replica, open or not; zero while it is not known.
func (s *Supervisor) ReplicaID(gid shard.GID) datadir.ReplicaID {
	if sl := s.slotOf(gid); sl != nil {
		return sl.dir.ID()
	}
	return datadir.ReplicaID{}
}
