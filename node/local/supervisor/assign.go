package supervisor

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/config"
	"shardkv/node/local/datadir"
)

const (
	// confirmTimeout bounds the question to a leader, which delays new assignments.
	confirmTimeout = time.Second
	// withdrawFor is longer than a leader believes a report that offered a replica.
	withdrawFor = 4 * time.Second
)

// Assignments says which replicas a node with automatic roles is to hold.
type Assignments interface {
	// Assigned lists them, 0 being the ctrler. known is false until the ctrler has been heard.
	Assigned() (gids []shard.GID, known bool)
	// Dispose asks a replica's group whether it is still needed. Nothing cached counts.
	Dispose(ctx context.Context, gid shard.GID, id datadir.ReplicaID, closed bool) layout.Disposal
}

// followAssignments opens and deletes replicas until ctx ends. No other goroutine
// adds or removes a slot, so a directory is never deleted under its successor.
func (s *Supervisor) followAssignments(ctx context.Context) {
	for ; ctx.Err() == nil; s.registry.Wait(ctx, retryEvery) {
		assigned, known := s.assignments.Assigned()
		if !known {
			continue
		}
		for _, gid := range assigned {
			s.assign(ctx, gid)
		}
		surplus := slices.DeleteFunc(slices.Clone(s.all()), func(sl *slot) bool { return slices.Contains(assigned, sl.dir.GID) })
		s.release(ctx, surplus)
	}
}

// assign runs and offers a replica, and creates it if there is none.
func (s *Supervisor) assign(ctx context.Context, gid shard.GID) {
	sl := s.slotOf(gid)
	if sl == nil {
		if len(s.all()) > config.MaxGroups { // The ctrler is one more. Gossip has no room beyond.
			return
		}
		sl = s.newSlot(gid)
		sl.joining.Store(true)
		sl.log.Info(sl.noun + " is assigned to this node")
		s.setSlots(append(slices.Clone(s.all()), sl))
	}
	sl.standby.Store(false)
	if sl.stop == nil {
		s.start(ctx, sl)
	}
}

// release takes the replicas that are not assigned one step towards their deletion.
func (s *Supervisor) release(ctx context.Context, surplus []*slot) {
	if slices.ContainsFunc(surplus, func(sl *slot) bool { return sl.stop == nil }) && time.Since(s.withdrawn) < withdrawFor {
		return
	}
	for i, disposal := range s.askGroups(ctx, surplus) {
		switch sl := surplus[i]; {
		case ctx.Err() != nil:
		case sl.onStandby():
			s.dropStandby(ctx, sl)
		case disposal == layout.Close:
			s.withdraw(sl)
			s.withdrawn = time.Now()
		case disposal == layout.Delete:
			s.delete(sl)
		case sl.stop == nil: // A leader may have readmitted it on an old report.
			s.start(ctx, sl)
		}
	}
}

// askGroups asks about all replicas at once. Files of an unknown format are always kept.
func (s *Supervisor) askGroups(ctx context.Context, surplus []*slot) []layout.Disposal {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	disposals := make([]layout.Disposal, len(surplus))
	var wg sync.WaitGroup
	for i, sl := range surplus {
		if !sl.onStandby() && !errors.Is(sl.state.Load().fault, version.ErrUnknown) {
			wg.Go(func() { disposals[i] = s.assignments.Dispose(ctx, sl.dir.GID, sl.dir.ID(), sl.withdrawn.Load()) })
		}
	}
	wg.Wait()
	return disposals
}

// withdraw closes a replica and stops offering it.
func (s *Supervisor) withdraw(sl *slot) {
	sl.withdrawn.Store(true)
	sl.stop()
	sl.stop = nil
	sl.set(nil, nil)
	s.peers.Wake()
}

// dropStandby deletes the ctrler replica with which this node stood by to form the
// cluster, unless it has taken part after all.
func (s *Supervisor) dropStandby(ctx context.Context, sl *slot) {
	s.withdraw(sl)
	sl.standby.Store(false)
	if untouched, err := sl.dir.Untouched(); untouched && err == nil {
		s.delete(sl)
	} else {
		s.start(ctx, sl)
	}
}

// delete removes a withdrawn replica. After an error the next round tries again.
func (s *Supervisor) delete(sl *slot) {
	if err := s.discard(sl); err != nil {
		sl.log.Error(sl.noun+" cannot be deleted: make its directory writable; it is tried again", "dir", sl.dir.Path, "reason", err)
		s.withdrawn = time.Now()
		return
	}
	sl.log.Info(sl.noun + " is deleted: it is not needed here")
	s.setSlots(slices.DeleteFunc(slices.Clone(s.all()), func(other *slot) bool { return other == sl }))
	s.peers.Wake()
}

// discard deletes a replica's directory, unless the replica is fenced or has diverged.
func (s *Supervisor) discard(sl *slot) error {
	if sl.dir.ID().ServerID != "" {
		_ = s.enterRecovery(sl) // It may have been withdrawn before it was condemned.
	}
	if sl.dir.ID().Condemned != "" {
		if _, err := s.keep(sl); err != nil {
			return err
		}
	}
	return sl.dir.Delete()
}
