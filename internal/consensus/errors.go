package consensus

import (
	"errors"

	"shardkv/internal/consensus/raftlog"
)

var (
	// ErrNotLeader: this replica does not lead, is not ready yet to serve as
	// leader or is handing over. The proposal was certainly not logged.
	ErrNotLeader = errors.New("not the leader")
	// ErrTooLarge: the proposal exceeds MaxProposal bytes. Not logged.
	ErrTooLarge = errors.New("proposal too large")
	// ErrOverloaded: too many proposals are in flight, the log took none for a
	// while, or a change of membership has to wait. Not logged; try again.
	ErrOverloaded = errors.New("replica busy")
	// ErrClosed: the replica was closed or had failed before the call. Not logged.
	ErrClosed = errors.New("replica closed")
	// ErrInDoubt: the proposal may have been logged, or may still be.
	ErrInDoubt = errors.New("outcome unknown")

	// ErrNotEmpty: Bootstrap of a replica that has state.
	ErrNotEmpty = errors.New("replica has state already")
	// ErrDataLoss: the machine's durable state is older than the log can
	// replay, or newer state is missing. The replica must be rebuilt under a
	// new id.
	ErrDataLoss = raftlog.ErrDataLoss
	// ErrDamaged: a log entry or a file does not match its checksum.
	ErrDamaged = raftlog.ErrDamaged
	// ErrDiverged: the group has gone on without entries that this replica has committed. It
	// must be rebuilt under a new id, and may hold the only copy of acknowledged writes.
	ErrDiverged = errors.New("its group has lost entries that it had committed, as happens when other hosts return from disk snapshots")
	// ErrStalled: the disk, the machine or a leadership transfer hangs or gave
	// up; the owner reopens the replica, in a new process if the disk is at fault.
	ErrStalled = raftlog.ErrStalled
	// ErrHangs is ErrStalled where a write has not returned for Timing.StoreStall.
	ErrHangs = raftlog.ErrHangs
	// ErrRecovering: the owner stopped the replica on purpose, so no error is logged.
	ErrRecovering = errors.New("its group is being recovered or abandoned")
	// ErrConfigChanged: the membership changed under the caller; look again.
	ErrConfigChanged = errors.New("membership changed meanwhile")
)
