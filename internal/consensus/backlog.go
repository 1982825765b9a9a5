package consensus

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// maxBacklog is how many bytes of committed entries may wait for a follower's machine
// before it takes no more. The library would queue 128 appends, whatever their size: in
// memory, and to be applied before that follower could lead.
const maxBacklog = 32 << 20

// admit reports whether the library may see a peer's request. One of a newer release,
// or of another history, fails the replica before it changes the log.
func (r *Replica) admit(request any) bool {
	if err := checkRequest(request); err != nil {
		r.fail(fmt.Errorf("received from the leader: %w", err))
		return false
	}
	q, ok := request.(*raft.AppendEntriesRequest)
	if !ok || len(q.Entries) == 0 {
		return true
	}
	if r.overwritesCommitted(q) {
		r.fail(ErrDiverged)
		return false
	}
	return r.awaitMachine()
}

// awaitMachine waits until the backlog allows another append; false if that takes as long
// as its sender waits, or the replica is down.
func (r *Replica) awaitMachine() bool {
	limit := r.c.Shared.Backlogs.Limit(maxBacklog)
	if r.backlog() <= limit {
		return true
	}
	late := time.After(r.c.Timing.RPC)
	for moved := r.fsm.moved.Next(); r.backlog() > limit; moved = r.fsm.moved.Next() {
		select {
		case <-moved:
		case <-late:
			return false
		case <-r.life.down:
			return false
		}
	}
	return true
}

// backlog estimates the bytes of entries that are committed and not applied. Others must
// not count: it may take another append to commit them.
func (r *Replica) backlog() int64 {
	if !r.running.Load() {
		return 0
	}
	return r.log.Sizes().Between(r.fsm.meta().Index, r.raft.CommitIndex())
}
