package supervisor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group"
	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/consensus/history"
	"shardkv/internal/version"
	"shardkv/node/local/datadir"
)

// retryEvery is how often whatever waits is looked at again.
const retryEvery = 500 * time.Millisecond

// replica is an open replica of a group or of the ctrler.
type replica interface {
	Raft() consensus.Status
	History() history.History
	Transfer(ctx context.Context, to ...string) error
	DiskHangs()
	Stop(reason error)
	Failed() <-chan error
	Close() error
}

// slot is one role of the node, which a succession of replicas fills.
type slot struct {
	dir       *datadir.Replica
	log       *slog.Logger
	noun      string // for the log
	title     string // for status
	closeRoom int64  // free bytes to wait for before a failed replica is closed

	open    func(context.Context) (replica, error)
	watch   func(context.Context, replica) error // returns why the replica must close
	barrier func(context.Context) error          // succeeds if a majority of the voters answers the leader

	state      atomic.Pointer[state]
	rebuilding atomic.Pointer[string] // why; nil unless a rebuild is under way
	quarantine sync.Mutex             // held while quarantined files are made, or judged and deleted

	stop      func()      // closes the replica and waits; nil while the slot does not run. Only Run's goroutine uses it
	joining   atomic.Bool // it was assigned while the node ran, and has not been open yet
	standby   atomic.Bool // it is an empty ctrler replica, open only in case that the cluster has to be formed
	withdrawn atomic.Bool // it is closed in order to be deleted
}

// offered says whether the Raft group is told of the replica.
func (sl *slot) offered() bool { return !sl.withdrawn.Load() && !sl.onStandby() }

// onStandby says whether the replica stands by and has not been called on.
func (sl *slot) onStandby() bool {
	if c, open := sl.state.Load().replica.(ctrlerReplica); open && sl.standby.Load() && c.Formed() {
		sl.standby.Store(false)
	}
	return sl.standby.Load()
}

type state struct {
	replica replica // nil while it is down
	fault   error
}

func (sl *slot) set(r replica, fault error) { sl.state.Store(&state{r, fault}) }

// supervise keeps the slot filled until ctx ends.
func (s *Supervisor) supervise(ctx context.Context, sl *slot) {
	logged := ""
	for ok := true; ok; ok = pause(ctx) {
		ran, err := s.runOnce(ctx, sl)
		if ctx.Err() != nil {
			return
		}
		if isDamage(err) && sl.dir.GID == 0 && s.cfg.Dir.Cluster().ID == "" {
			err = fmt.Errorf("%w; %w", err, errUnformed)
		}
		sl.set(nil, err)
		if errors.Is(err, version.ErrUnknown) {
			sl.log.Error(sl.noun+" is stopped and its files are kept", "reason", err)
			return
		}
		if errors.Is(err, errRecovery) {
			sl.log.Info(sl.noun+" is closed", "reason", err)
		} else if ran || err.Error() != logged {
			logged = err.Error()
			sl.log.Error(sl.noun+" is down", "reason", err)
		}
		if why := sl.rebuildReason(err); why != "" {
			s.rebuild(ctx, sl, why)
		}
	}
}

// runOnce opens the replica, runs it and closes it. The error is never nil.
func (s *Supervisor) runOnce(ctx context.Context, sl *slot) (ran bool, err error) {
	if err := sl.dir.Load(); err != nil {
		return false, err
	}
	if why := sl.dir.ID().Condemned; why != "" {
		sl.saveVerdict(nil)
		return false, errors.New(why)
	}
	if s.awaitRoom(ctx, sl, datadir.StoreRoom); ctx.Err() != nil {
		return false, ctx.Err()
	}
	r, err := sl.open(ctx)
	if err != nil {
		return false, err
	}
	s.publish(sl, r)
	sl.joining.Store(false)
	s.peers.Wake()
	err = errors.Join(sl.watch(ctx, r), pendingFailure(r))
	s.checkDisk(err)
	sl.set(nil, err)
	// Closing may take long, and the next process must know the verdict if this one is killed.
	sl.saveVerdict(err)
	s.awaitRoom(ctx, sl, sl.closeRoom)
	err = errors.Join(err, r.Close(), pendingFailure(r))
	sl.saveVerdict(err)
	return true, err
}

func pendingFailure(r replica) error {
	select {
	case err := <-r.Failed():
		return err
	default:
		return nil
	}
}

// awaitRoom waits for free space. A store that is closed without it keeps its lock.
func (s *Supervisor) awaitRoom(ctx context.Context, sl *slot, bytes int64) {
	for !s.cfg.Disk.Has(bytes) && pause(ctx) {
		sl.saveVerdict(nil)
	}
}

// saveVerdict condemns the replica on disk if err says that it differs from its
// peers, and repeats an earlier attempt that failed.
func (sl *slot) saveVerdict(err error) {
	var differs *group.DiffersError
	switch {
	case errors.Is(err, version.ErrUnknown), sl.dir.ID().Condemned != "":
	case errors.As(err, &differs):
		sl.dir.Condemn(differs.Error())
	case errors.Is(err, consensus.ErrDiverged):
		sl.dir.Condemn("has diverged (" + consensus.ErrDiverged.Error() + ")")
	}
	if err := sl.dir.Save(); err != nil {
		sl.log.Error("replica cannot be marked as wrong: let this node run and make room, or its directory writable; it is tried again",
			"dir", sl.dir.Path, "reason", err)
	}
}

// problem completes the sentence "The replica …", or returns "" if all is well.
func (sl *slot) problem() (text string) {
	fault := sl.state.Load().fault
	switch due, begun := sl.rebuildReason(fault), sl.rebuilding.Load(); {
	case errors.Is(fault, version.ErrUnknown):
		text = "is stopped and its files are kept: " + fault.Error()
	case due != "":
		text = due + ": rebuilding once a majority of the voters works without it"
	case fault != nil:
		text = "is down: " + fault.Error()
	case begun != nil:
		text = *begun + ": rebuilding"
	}
	return strings.ReplaceAll(text, "\n", "; ")
}

// pause waits for about retryEvery and says whether ctx is still alive.
func pause(ctx context.Context) bool { return wake.Sleep(ctx, wake.Together(retryEvery)) }
