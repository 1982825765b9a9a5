package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/version"
)

// How often an idle leader compares its log's version, and its offset, with its node's.
const (
	versionEvery = 250 * time.Millisecond
	offsetEvery  = time.Second
)

// followNode calls logPremises for a group that has nothing else to propose.
func (g *Group) followNode(ctx context.Context) {
	for start := time.Now(); ; {
		g.closeUnconfirmed(ctx, time.Since(start))
		_ = g.logPremises(ctx) // the next round tries again
		pause := offsetEvery
		if g.published.Load().View.Version() < version.Latest {
			pause = versionEvery
		}
		if !wake.Sleep(ctx, wake.Together(pause)) {
			return
		}
	}
}

// logPremises logs what the next entry depends on: the node's cluster version, and its offset
// from the clocks. Its error is never ErrInDoubt: the caller has proposed nothing.
func (g *Group) logPremises(ctx context.Context) error {
	if err := g.raiseVersion(ctx); err != nil {
		return err
	}
	view := g.published.Load().View
	if g.unconfirmed(view) {
		return errUnconfirmed
	}
	offset := g.clock.Offset()
	if view.Version() < version.ClockOffset || !offset.Replaces(view.Offset()) {
		return nil
	}
	_, err := g.replica.Propose(ctx, machine.EncodeSetOffset(g.clock.Stamp(g.replica.Term()), offset))
	if errors.Is(err, consensus.ErrInDoubt) {
		return fmt.Errorf("%w: the correction of the clocks is not in its log yet", consensus.ErrNotLeader)
	}
	return g.answer(closed(err))
}

// raiseVersion records the node's cluster version in the log if that is behind. It
// precedes every other proposal, so what was received at a version follows that
// version's entry. Its error is never ErrInDoubt: the caller has proposed nothing.
func (g *Group) raiseVersion(ctx context.Context) error {
	to := g.cfg.Version()
	if to <= g.published.Load().View.Version() {
		return nil
	}
	_, err := g.replica.Propose(ctx, machine.EncodeUpgrade(g.clock.Stamp(g.replica.Term()), to))
	if errors.Is(err, consensus.ErrInDoubt) {
		return fmt.Errorf("%w: cluster version %d is not in its log yet", consensus.ErrNotLeader, to)
	}
	return g.answer(closed(err))
}
