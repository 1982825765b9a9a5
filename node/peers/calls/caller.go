// Package calls takes a call to the right replica, on this node or another.
package calls

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/host"
	"shardkv/node/peers/rpc"
	"shardkv/node/peers/topology"
)

// RedirectWait is the pause before a leader is looked for again.
const RedirectWait = 50 * time.Millisecond

// Caller is what every family of calls shares. It has no state of its own.
type Caller struct {
	rpc.Endpoint
	Host      host.Local
	Directory *topology.Directory
	Tasks     *host.Tasks
}

// Table returns the present routing table.
func (c *Caller) Table() *topology.Table { return c.Directory.Table() }

// ErrNoLeader: the routing table names none.
var ErrNoLeader = errors.New("no leader is known")

// AtLeader calls the leader of a group (0: the ctrler) and follows redirects
// until ctx ends. Once another leads, it does not wait for the former leader: a change of
// the config is then in doubt. here answers if this node is the leader.
func (c *Caller) AtLeader(ctx context.Context, gid shard.GID, k transport.Kind, req []byte, here rpc.Answer) (*wire.Reader, error) {
	last := ErrNoLeader
	for try := 0; ; try++ {
		if node := c.LeaderOr(gid, try); node != "" {
			asking, cancel := c.WhileLeading(ctx, gid, node)
			r, err := c.Ask(asking, node, k, req, here)
			deposed := err != nil && asking.Err() != nil && ctx.Err() == nil
			cancel()
			if deposed && k != transport.KindChange {
				last = err
				continue // the others do no harm when they are done twice
			}
			if err == nil || !errors.Is(err, rpc.ErrRefused) {
				return r, err
			}
			last = err
			var other *rpc.NotLeaderError
			if !errors.As(err, &other) {
				other = &rpc.NotLeaderError{}
			}
			if !errors.Is(err, rpc.ErrOverloaded) { // it leads
				c.Directory.NotLeader(gid, node, other.Leader)
			}
			if other.Leader != "" && other.Leader != node && ctx.Err() == nil && try < 2 {
				continue // go there at once, but not in circles
			}
		}
		if !wake.Sleep(ctx, RedirectWait) {
			return nil, fmt.Errorf("%w: leader of group %d: %w", rpc.ErrRefused, gid, last)
		}
	}
}

// LeaderOr returns the leader of a group, or one node after the other of those
// that hold a replica.
func (c *Caller) LeaderOr(gid shard.GID, try int) string {
	t := c.Table()
	if l := t.Leaders[gid]; l != "" {
		return l
	}
	if held := t.Holders[gid]; len(held) > 0 {
		return held[try%len(held)].Node
	}
	return ""
}

// Replica returns this node's open replica of a group, or the refusal that sends
// the caller on.
func (c *Caller) Replica(gid shard.GID) (host.Group, error) {
	if g, ok := c.Host.Group(gid); ok {
		return g, nil
	}
	return nil, c.SendOn(gid)
}

// Named reads a request that only names a group, and returns this node's replica
// of it.
func (c *Caller) Named(r *wire.Reader) (shard.GID, host.Group, error) {
	gid := shard.ReadGID(r)
	g, err := c.Target(r, gid)
	return gid, g, err
}

// Target checks that a request was well-formed, and returns the replica that it is for.
func (c *Caller) Target(r *wire.Reader, gid shard.GID) (host.Group, error) {
	if err := r.Close(); err != nil {
		return nil, err
	}
	return c.Replica(gid)
}

// Ctrler returns this node's ctrler replica, or the refusal that sends the
// caller on.
func (c *Caller) Ctrler() (host.Ctrler, error) {
	if replica, ok := c.Host.Ctrler(); ok {
		return replica, nil
	}
	return nil, c.SendOn(0)
}

// CtrlerTarget is Target for a request to the ctrler.
func (c *Caller) CtrlerTarget(r *wire.Reader) (host.Ctrler, error) {
	if err := r.Close(); err != nil {
		return nil, err
	}
	return c.Ctrler()
}

// SendOn refuses on behalf of a replica that is not here.
func (c *Caller) SendOn(gid shard.GID) error {
	hint := c.Table().Leaders[gid]
	if hint == c.Self {
		hint = ""
	}
	return &rpc.NotLeaderError{Leader: hint}
}

// WhileLeading returns a context for a call to a node. Unless another node leads the
// group already, it also ends once one does: a host that hangs would keep the caller
// waiting.
func (c *Caller) WhileLeading(ctx context.Context, gid shard.GID, node string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	changed := c.Directory.Changed()
	if l := c.Table().Leaders[gid]; l != "" && l != node {
		return ctx, cancel
	}
	c.Tasks.Go(func() {
		for {
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
			changed = c.Directory.Changed()
			if now := c.Table().Leaders[gid]; now != "" && now != node {
				cancel()
				return
			}
		}
	})
	return ctx, cancel
}

// Witness is what this node's replica of a group says of its term now; none if
// there is no replica.
func (c *Caller) Witness(gid shard.GID) (w consensus.Witness) {
	if g, ok := c.Host.Group(gid); ok {
		w.Server, w.Term = g.ServerID(), g.Term()
	}
	return w
}

// Hinted puts the leader that a replica follows into its refusal.
func Hinted(g host.Group, err error) error {
	if err == nil {
		return nil
	}
	if c, text := rpc.Classify(err); c == rpc.CodeNotLeader && text == "" {
		hint := shard.NodeOf(g.Raft().LeaderID)
		if hint == shard.NodeOf(g.ServerID()) {
			hint = "" // it leads, but does not serve yet
		}
		return &rpc.NotLeaderError{Leader: hint}
	}
	return err
}

// Local turns an error of this node's own replica into what a remote one's would be.
func Local(g host.Group, err error) error {
	if err == nil {
		return nil
	}
	return rpc.Explain(rpc.Classify(Hinted(g, err)))
}
