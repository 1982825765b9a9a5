package consensus

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/reconcile"
)

// silentAfter is how long MarkSilent waits for a voter.
const silentAfter = 2 * time.Second

// MarkSilent calls the voters, and marks those that do not answer as unreachable. A leader does so before
// it chooses one to demote, because for some seconds the reports still show a voter that has died.
func (r *Replica) MarkSilent(ctx context.Context, servers []reconcile.Server) {
	ctx, cancel := context.WithTimeout(ctx, silentAfter)
	defer cancel()
	var calls sync.WaitGroup
	for i, s := range servers {
		if s.Voter && s.Reachable && s.ID != r.c.ID {
			calls.Go(func() {
				_, err := r.c.Terms(ctx, s.ID)
				servers[i].Reachable = err == nil
			})
		}
	}
	calls.Wait()
}

// promote makes a server a voter, unless that would cost the majority.
func (r *Replica) promote(ctx context.Context, id string) error {
	if err := r.probeVoters(ctx, append(r.votersWithout(id), raft.ServerID(id))); err != nil {
		return err
	}
	return r.AddVoter(ctx, id)
}

// demote makes a voter a non-voter, unless that would cost the majority.
func (r *Replica) demote(ctx context.Context, id string) error {
	if id == r.c.ID {
		return r.Remove(ctx, id) // This only hands over; the next leader demotes it.
	}
	if err := r.probeVoters(ctx, r.votersWithout(id)); err != nil {
		return err
	}
	wanted := func(is *raft.Server) bool { return is != nil && is.Suffrage == raft.Voter }
	return r.change(ctx, wanted, id, func(prev uint64) raft.IndexFuture {
		return r.raft.DemoteVoter(raft.ServerID(id), prev, r.c.Timing.Enqueue)
	})
}

func (r *Replica) votersWithout(id string) []raft.ServerID {
	return slices.DeleteFunc(r.voterIDs(), func(v raft.ServerID) bool { return string(v) == id })
}

// probeVoters succeeds if a majority of the voters answers now. Changes are planned
// from reports that are seconds old, and one that loses the majority cannot be undone.
func (r *Replica) probeVoters(ctx context.Context, voters []raft.ServerID) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan error, len(voters))
	for _, id := range voters {
		go func() {
			var err error
			if string(id) != r.c.ID {
				_, err = r.c.Terms(ctx, string(id))
			}
			answers <- err
		}()
	}
	live := 0
	for range voters {
		if <-answers == nil {
			if live++; live > len(voters)/2 {
				return nil
			}
		}
	}
	return errors.New("no majority of the new voters answers")
}
