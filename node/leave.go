package node

import (
	"context"
	"errors"
	"time"

	"shardkv/node/api"
)

const (
	// gossipLeaveTimeout is how long telling the other nodes may take.
	gossipLeaveTimeout = 3 * time.Second
	// exitDelay lets the answer reach its caller before the process ends.
	exitDelay = 200 * time.Millisecond
)

// errLeft ends the process of a node that has left for good.
var errLeft = errors.New("this node has left the cluster for good")

// errRemoved ends the process of a node that returns after its removal.
var errRemoved = errors.New("this node was removed from the cluster for good: start it with an empty data directory to join as a new node")

// Leave takes this node out of its Raft groups and the gossip, for good, and
// returns what becomes of the groups.
func (c cluster) Leave(ctx context.Context) ([]api.Left, error) {
	n := c.n
	plan, err := c.PlanLeave(ctx)
	if err != nil {
		return nil, err
	}
	if !n.leaving.CompareAndSwap(false, true) {
		return nil, api.Refused("this node is leaving already")
	}
	n.replicas.StepDown()
	if err := c.RemoveServers(ctx, plan); err != nil {
		n.leaving.Store(false)
		return nil, err
	}
	if err := n.dir.MarkLeft(); err != nil {
		n.leaving.Store(false) // the groups take it in again
		return nil, api.InDoubt("this node cannot write down that it has left: %v; make room, or its data directory writable, and try again", err)
	}
	if err := n.list.Leave(gossipLeaveTimeout); err != nil {
		n.log.Warn("gossip was not told", "reason", err)
	}
	n.log.Info("this node has left the cluster for good and ends")
	time.AfterFunc(exitDelay, func() { n.fail(errLeft) })
	return plan.Groups, nil
}
