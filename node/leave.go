package node

import (
	"context"
	"errors"
	"time"

	"shardkv/internal/diag"
	"shardkv/node/api"
)

const (
	// gossipLeaveTimeout is how long telling the other nodes may take.
	gossipLeaveTimeout = 3 * time.Second
	// exitDelay lets the answer reach its caller before the process ends.
	exitDelay = 200 * time.Millisecond
	// drainedDelay lets a `node drain --wait` that asks this very node see the end.
	drainedDelay = 2 * time.Second
	// finishDrainWithin is how long a removed node may take to delete its replicas.
	finishDrainWithin = 30 * time.Second
)

// errLeft ends the process of a node that has left for good.
var errLeft = errors.New("this node has left the cluster for good")

// errLeftBefore restarts a node that was drained while it did not run, so that it begins afresh.
var errLeftBefore = errors.New("this node was drained before it started")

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
	n.storedUsers.Leave(ctx)
	n.depart(exitDelay)
	return plan.Groups, nil
}

// endRemoved ends a node that the ctrler has removed. That is no error if it was drained.
// wasMember says whether the others have counted this process as one of them.
func (n *Node) endRemoved(wasMember bool) {
	if err := n.dir.MarkLeft(); err != nil || !n.drained() {
		n.fail(errors.Join(errRemoved, err))
		return
	}
	n.leaving.Store(true)
	if n.cfg.ResetIfDrained && !wasMember {
		n.departed.Do(n.leaveGossip)
		n.fail(errLeftBefore)
		return
	}
	n.depart(drainedDelay)
}

// registryIsCurrent says whether this node has heard all that the ctrler's leader has reported.
func (n *Node) registryIsCurrent() bool {
	for _, held := range n.peers.Table().Holders[0] {
		if held.Ready {
			return n.peers.Registry().At >= held.Applied
		}
	}
	return false
}

// finishesDrain says whether a removed node runs on until it has no replica. Its drain may have ended
// without it, and the supervisor deletes a replica only once its group is complete elsewhere.
func (n *Node) finishesDrain() bool {
	return n.cfg.ResetIfDrained && n.cfg.Roles.Auto && !n.drained()
}

// depart dismisses the clients, tells gossip that this node has left, and ends it after the delay.
func (n *Node) depart(delay time.Duration) {
	n.departed.Do(func() {
		n.dismissClients()
		n.leaveGossip()
	})
	time.AfterFunc(delay, func() { n.fail(errLeft) })
}

func (n *Node) leaveGossip() {
	if err := n.list.Leave(gossipLeaveTimeout); err != nil {
		n.log.Warn("gossip was not told", "reason", err)
	}
	n.log.Info("this node has left the cluster for good and ends")
	diag.Record(n.log, diag.Host, "%s has left the cluster for good", n.cfg.Name)
}
