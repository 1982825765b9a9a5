package consensus

import (
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"shardkv/internal/consensus/snapshot"
	"shardkv/internal/reconcile"
)

// AddNonvoter adds a server that receives the log but does not count; nothing
// happens if it is a member already, also as a voter. Errors as with Propose,
// and ErrConfigChanged.
func (r *Replica) AddNonvoter(ctx context.Context, id string) error {
	return r.change(ctx, func(is *raft.Server) bool { return is == nil }, id, func(prev uint64) raft.IndexFuture {
		return r.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), prev, r.c.Timing.Enqueue)
	})
}

// AddVoter makes a server, present or not, a voter. The library adds a voter
// at once, caught up or not: see Lag first.
func (r *Replica) AddVoter(ctx context.Context, id string) error {
	wanted := func(is *raft.Server) bool { return is == nil || is.Suffrage != raft.Voter }
	return r.change(ctx, wanted, id, func(prev uint64) raft.IndexFuture {
		return r.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(id), prev, r.c.Timing.Enqueue)
	})
}

// Remove removes a server; nothing happens if it is none. A leader that is to go
// itself hands over instead, and the caller asks again: ErrNotLeader, or ErrOverloaded
// if it still leads. With its own removal in its log alone, it would stand in no
// election and vote for nobody.
func (r *Replica) Remove(ctx context.Context, id string) error {
	if id == r.c.ID {
		if err := r.Transfer(ctx); err != nil && r.standing().leading {
			return fmt.Errorf("%w: another has to lead first: %w", ErrOverloaded, err)
		}
		return ErrNotLeader
	}
	return r.change(ctx, func(is *raft.Server) bool { return is != nil }, id, func(prev uint64) raft.IndexFuture {
		return r.raft.RemoveServer(raft.ServerID(id), prev, r.c.Timing.Enqueue)
	})
}

// change makes one change on top of the configuration applied here; the
// library refuses it if another came between.
func (r *Replica) change(ctx context.Context, wanted func(*raft.Server) bool, id string, do func(prev uint64) raft.IndexFuture) error {
	if !r.member.TryLock() {
		return fmt.Errorf("%w: a change is under way", ErrOverloaded)
	}
	if err := r.life.enter(); err != nil {
		r.member.Unlock()
		return err
	}
	done := make(chan error, 1)
	go func() {
		defer r.life.calls.Done()
		err := r.changeNow(wanted, id, do)
		r.member.Unlock()
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrInDoubt, ctx.Err())
	case <-r.life.down:
		return fmt.Errorf("%w: replica went down", ErrInDoubt)
	}
}

func (r *Replica) changeNow(wanted func(*raft.Server) bool, id string, do func(prev uint64) raft.IndexFuture) error {
	if _, ready := r.lead(); !ready {
		return ErrNotLeader
	}
	m := r.fsm.meta()
	c, err := snapshot.DecodeMembership(m.Membership)
	if err != nil {
		return err
	}
	var is *raft.Server
	for i := range c.Servers {
		if string(c.Servers[i].ID) == id {
			is = &c.Servers[i]
		}
	}
	if !wanted(is) {
		return nil
	}
	err = endWith(do(m.MembershipIndex), r.ended).Error()
	if err != nil && strings.HasPrefix(err.Error(), "configuration changed since") {
		return fmt.Errorf("%w: %w", ErrConfigChanged, err)
	}
	if err := r.judge(err, func() any { return nil }); err != nil {
		return fmt.Errorf("change membership of %s: %w", id, err)
	}
	return nil
}

// Change makes the next change of the membership that reconcile decided on.
func (r *Replica) Change(ctx context.Context, c reconcile.Change) error {
	switch c.Verb {
	case reconcile.AddNonvoter:
		return r.AddNonvoter(ctx, c.ID)
	case reconcile.AddVoter:
		return r.promote(ctx, c.ID)
	case reconcile.Demote:
		return r.demote(ctx, c.ID)
	case reconcile.Swap:
		if err := r.promote(ctx, c.ID); err != nil {
			return err
		}
		return r.demote(ctx, c.Old)
	case reconcile.Remove:
		return r.Remove(ctx, c.ID)
	default:
		return nil
	}
}

// Lag returns how many entries the server's log lacks, as the leader last heard.
// known is false on a follower and until the server has answered in this term.
func (r *Replica) Lag(id string) (entries uint64, known bool) {
	s := r.standing()
	if !s.leading {
		return 0, false
	}
	last := r.raft.LastIndex()
	if id == r.c.ID {
		return 0, true
	}
	match, _, ok := r.trans.Match(raft.ServerID(id), s.term)
	if !ok {
		return 0, false
	}
	return last - min(match, last), true
}

// CaughtUp says whether the leader has heard that a server lacks little enough to vote.
func (r *Replica) CaughtUp(id string) bool {
	lag, known := r.Lag(id)
	last := r.raft.LastIndex()
	return known && lag <= reconcile.MaxLag && r.log.Sizes().Between(last-min(lag, last), last) <= reconcile.MaxLagBytes
}

// voterIDs returns those of the newest configuration; none until the library runs.
func (r *Replica) voterIDs() (ids []raft.ServerID) {
	if !r.running.Load() {
		return nil
	}
	for _, s := range r.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}
