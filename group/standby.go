package group

import (
	"context"
	"fmt"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
)

// confirmationWait is how long a new leader waits to hear of a node that has been up all along.
const confirmationWait = 3 * time.Second

var errUnconfirmed = fmt.Errorf("%w: it has yet to learn whether the whole cluster was down", consensus.ErrNotLeader)

// HasStandby says whether one has registered with the shards that this replica serves.
func (g *Group) HasStandby() bool { return g.published.Load().View.HasStandby() }

// unconfirmed says whether the replica must serve nothing, since a standby may have taken over while the cluster was down.
func (g *Group) unconfirmed(view *machine.View) bool {
	return view.OpenWithStandby() && g.cfg.Confirmed != nil && !g.cfg.Confirmed()
}

// closeUnconfirmed has the shards wait for `backup follow`. Its caller repeats it.
func (g *Group) closeUnconfirmed(ctx context.Context, leading time.Duration) {
	if leading < confirmationWait || !g.unconfirmed(g.published.Load().View) {
		return
	}
	if _, err := g.replica.Propose(ctx, machine.EncodeUnconfirm(g.clock.Stamp(g.replica.Term()))); err == nil {
		g.cfg.Log.Warn("the whole cluster was down and has a standby, so it stays closed until `backup follow` confirms it", "group", g.GID())
	}
}
