package supervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/group"
	"shardkv/internal/base/durable"
	"shardkv/internal/consensus"
	"shardkv/internal/diag"
	"shardkv/internal/shard"
	"shardkv/node/local/datadir"
	"shardkv/store"
)

// barrierTimeout leaves time for the election that follows a leader's failure.
const barrierTimeout = 3 * time.Second

// errUnformed marks damage of a ctrler replica that no peer can repair: only an
// operator can say that its bootstrap promise no longer matters.
var errUnformed = errors.New("the cluster has not formed, and what this node promised may be lost: start it with an empty data directory, unless another ctrler node's was emptied too")

// errNoRoom closes a replica that can catch up only if its old data is deleted first.
var errNoRoom = errors.New("lags and has no room for a snapshot beside its old data")

func isDamage(err error) bool {
	return errors.Is(err, durable.ErrDamaged) || errors.Is(err, store.ErrDamaged) ||
		errors.Is(err, consensus.ErrDamaged) || errors.Is(err, consensus.ErrDataLoss)
}

// rebuildReason says why a replica with that fault needs a rebuild; "" if it does not.
func (sl *slot) rebuildReason(fault error) string {
	why := sl.dir.ID().Condemned
	if why == "" && isDamage(fault) && !errors.Is(fault, errUnformed) {
		return fmt.Sprintf("is damaged (%v)", fault)
	}
	if why == "" && errors.Is(fault, errNoRoom) {
		return errNoRoom.Error()
	}
	return why
}

// sized is a replica that knows the bytes of its data.
type sized interface{ Size() int64 }

var _ sized = (*group.Group)(nil)

// blocksItsSnapshot says whether a snapshot would fit without the replica's old data, and a
// majority seems to work without the replica. rebuild makes sure of that once it is closed.
func (s *Supervisor) blocksItsSnapshot(sl *slot, r replica) bool {
	shortfall := r.Raft().Shortfall
	data, ok := r.(sized)
	if shortfall == 0 || !ok || shortfall > data.Size() || sl.rebuilding.Load() != nil {
		return false
	}
	others, live := s.otherVoters(r), 0
	for _, node := range others {
		if s.peers.Table().Nodes[node].Answers {
			live++
		}
	}
	return 2*live > len(others)+1
}

// otherVoters returns the other nodes that vote in a replica's Raft group.
func (s *Supervisor) otherVoters(r replica) (nodes []string) {
	for _, m := range r.Raft().Servers {
		if node := shard.NodeOf(m.ID); m.Voter && node != s.cfg.Dir.Node() {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// hasQuorum says whether a majority of the voters answered after the call began.
func (sl *slot) hasQuorum(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, barrierTimeout)
	defer cancel()
	return sl.barrier(ctx) == nil
}

// rebuild replaces a closed replica by an empty one if the group works without it.
func (s *Supervisor) rebuild(ctx context.Context, sl *slot, why string) {
	sl.quarantine.Lock()
	defer sl.quarantine.Unlock()
	if !s.abandoned(sl) && !sl.hasQuorum(ctx) {
		return
	}
	oldFiles, err := s.vacate(sl)
	sl.rebuilding.Store(&why) // files may have been quarantined in spite of an error
	if err != nil {
		sl.log.Error(sl.noun+" cannot be made anew", "reason", err)
		return
	}
	sl.log.Warn(sl.noun+" is made anew from its peers", "reason", why, "old_files", oldFiles)
	diag.Record(sl.log, diag.Rebuild, "the %s is rebuilt from its peers: %s", sl.title, why)
	sl.set(nil, sl.dir.Load())
}

// vacate makes way for a new replica and says what became of the old files.
func (s *Supervisor) vacate(sl *slot) (string, error) {
	dir := sl.dir
	if dir.ID().Condemned != "" {
		return s.keep(sl)
	}
	if s.cfg.Disk.State().Short {
		return "deleted: disk space is short", dir.Reset()
	}
	path, err := dir.Quarantine()
	if errors.Is(err, datadir.ErrImmovable) {
		return "deleted: " + err.Error(), dir.Reset()
	}
	return path, err
}

// finishRebuild deletes quarantined files once they are obsolete or their space is needed.
func (s *Supervisor) finishRebuild(ctx context.Context, sl *slot) {
	if sl.rebuilding.Load() == nil || !sl.quarantine.TryLock() {
		return
	}
	defer sl.quarantine.Unlock()
	st := sl.state.Load()
	done := st.replica != nil && rebuilt(st.replica.Raft(), sl.dir.ID().ServerID)
	if dirs := sl.dir.Quarantined(); len(dirs) > 0 {
		why := "the new replica is complete"
		if !done {
			why = "disk space is short"
		}
		// A snapshot needs its own size, which may be far more than a short disk has.
		needed := s.cfg.Disk.State().Short || st.replica != nil && st.replica.Raft().NoRoom
		if !done && !needed || !sl.hasQuorum(ctx) {
			return
		}
		if err := sl.dir.Purge(); err != nil {
			sl.log.Error("quarantined files cannot be deleted: delete them by hand", "reason", err)
		} else {
			sl.log.Info("quarantined files are deleted", "dirs", dirs, "reason", why)
		}
	}
	if done {
		sl.rebuilding.Store(nil)
	}
}

// rebuilt says whether a server has caught up and is its node's only member of
// the group. Until then the old server's vote may be needed.
func rebuilt(st consensus.Status, server string) (caughtUp bool) {
	for _, m := range st.Servers {
		if m.ID == server {
			caughtUp = m.Voter || st.LeaderID != "" && st.Applied > 0 && st.Applied >= st.Commit
		} else if shard.NodeOf(m.ID) == shard.NodeOf(server) {
			return false
		}
	}
	return caughtUp
}
