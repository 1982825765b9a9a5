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

// versionEvery is how often a leader compares its log's version with its node's.
const versionEvery = 250 * time.Millisecond

// followVersion raises the version of a group that has nothing else to propose.
func (g *Group) followVersion(ctx context.Context) {
	for g.published.Load().View.Version() < version.Latest {
		_ = g.raiseVersion(ctx) // the next round tries again
		if !wake.Sleep(ctx, wake.Together(versionEvery)) {
			return
		}
	}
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
