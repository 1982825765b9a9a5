package supervisor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/consensus"
	"shardkv/internal/consensus/history"
	"shardkv/internal/diag"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/local/datadir"
)

// keep sets a closed, condemned replica aside, because it may have the only copy of acknowledged writes.
func (s *Supervisor) keep(sl *slot) (path string, err error) {
	why := sl.dir.ID().Condemned
	if err := sl.dir.Save(); err != nil {
		return "", err
	}
	if path, err = sl.dir.Keep(); err == nil {
		diag.Record(sl.log, diag.Rebuild, "the %s %s, and is kept in %s", sl.title, why, path)
	}
	return path, err
}

// Warnings names the kept copies, one line each.
func (s *Supervisor) Warnings() (lines []string) {
	for _, c := range s.cfg.Dir.Kept() {
		line := fmt.Sprintf("a former %s on %s %s, and may hold acknowledged writes that the cluster lacks: "+
			"save them with `shardkv backup salvage %s DEST`, and then delete that folder", titleOf(c.GID), s.cfg.Name, c.Why, c.Path)
		if r := s.stateOf(c.GID).replica; r != nil && r.Raft().NoRoom {
			line += "; the new replica waits for that space"
		}
		lines = append(lines, line)
	}
	return lines
}

func titleOf(gid shard.GID) string {
	if gid == 0 {
		return "ctrler replica"
	}
	return fmt.Sprintf("replica of group %d", gid)
}

// shortGrace is how long a disk must be short before a kept copy is deleted. A snapshot
// that does not fit makes it short for a moment.
const shortGrace = 10 * time.Second

// makeRoom deletes kept copies while the disk is short, until ctx ends. The largest goes first, so that
// few are lost. A rebuild that merely lacks room waits instead, since its group works without it.
func (s *Supervisor) makeRoom(ctx context.Context) {
	failed := ""
	for hadRoom := time.Now(); pause(ctx); {
		if !s.cfg.Disk.State().Short {
			hadRoom = time.Now()
		}
		if time.Since(hadRoom) < shortGrace {
			continue
		}
		copies := s.cfg.Dir.Kept()
		if len(copies) == 0 {
			continue
		}
		c := slices.MaxFunc(copies, func(a, b datadir.Copy) int { return cmp.Compare(a.Bytes(), b.Bytes()) })
		if err := c.Delete(); err == nil {
			s.cfg.Log.Error("a kept copy is deleted, because disk space is short", "dir", c.Path)
			diag.Record(s.cfg.Log, diag.Disk, "the kept copy %s is deleted, because disk space is short", c.Path)
		} else if failed != c.Path {
			failed = c.Path
			s.cfg.Log.Error("disk space is short, and a kept copy cannot be deleted now", "dir", c.Path, "reason", err)
		}
	}
}

// History returns that of a replica's log. known is false while the replica has yet to open;
// one that has failed or was withdrawn has an empty history.
func (s *Supervisor) History(gid shard.GID) (h history.History, known bool) {
	sl := s.slotOf(gid)
	if sl == nil {
		return h, true
	}
	st := sl.state.Load()
	if st.replica != nil {
		return st.replica.History(), true
	}
	untouched, _ := sl.dir.Untouched()
	return h, untouched || st.fault != nil || sl.withdrawn.Load()
}

// HistoryToSend is History for another node. It is empty below the cluster version that sends it.
func (s *Supervisor) HistoryToSend(gid shard.GID) (h history.History) {
	if s.cfg.Dir.Version() >= version.LogConflicts {
		h, _ = s.History(gid)
	}
	return h
}

// Diverged stops a replica that has committed entries which its group lacks.
func (s *Supervisor) Diverged(gid shard.GID) {
	if r := s.stateOf(gid).replica; r != nil {
		r.Stop(consensus.ErrDiverged)
	}
}
