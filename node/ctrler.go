package node

import (
	"context"
	"slices"
	"strings"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/ctrler/promise"
	"shardkv/internal/shard"
	"shardkv/node/local/datadir"
)

// followCtrler adopts the cluster's identity once the ctrler replica knows it.
func (n *Node) followCtrler(c *ctrler.Replica) {
	if rec, known := c.Cluster(); known {
		n.adopt(datadir.Cluster{ID: rec.ID, Name: rec.Name, Shards: rec.Shards, Placement: rec.Placement})
	}
}

// formed says whether this node holds ctrler state, before its replica is open.
func (n *Node) formed() bool {
	return n.replicas.Holds(0) && n.dir.Cluster().ID != ""
}

// ctrlerWorld is what the ctrler has to know of the other nodes.
type ctrlerWorld struct{ n *Node }

var _ ctrler.World = ctrlerWorld{}

func (w ctrlerWorld) View() promise.View {
	v, _ := w.n.candidates()
	v.Delay = w.n.formingDelay()
	return v
}

func (w ctrlerWorld) Send(ctx context.Context, node string, message []byte) error {
	return w.n.peers.Promise(ctx, node, message)
}

func (w ctrlerWorld) Nodes() (nodes []ctrler.Node) {
	for id, n := range w.n.peers.Table().Nodes {
		if !n.Answers {
			continue
		}
		c := ctrler.Node{ID: id, Name: n.Name, Resigned: n.Resigned(0), Groups: map[shard.GID]ctrler.Offer{}}
		for _, r := range n.Report.Replicas {
			switch {
			case r.Server == "": // its node does not know it either
			case r.GID == 0:
				c.Ctrler, c.CtrlerDown = r.Server, !r.Running
			default:
				c.Groups[r.GID] = ctrler.Offer{Server: r.Server, Epoch: r.Epoch}
			}
		}
		nodes = append(nodes, c)
	}
	slices.SortFunc(nodes, func(a, b ctrler.Node) int { return strings.Compare(a.ID, b.ID) })
	return nodes
}

func (w ctrlerWorld) Changed() <-chan struct{} { return w.n.world }

func (w ctrlerWorld) Assent(ctx context.Context, gid shard.GID) (ctrler.Assent, error) {
	return w.n.peers.Assent(ctx, gid)
}

func (w ctrlerWorld) Report(ctx context.Context, gid shard.GID) (placement.Report, error) {
	return w.n.peers.GroupReport(ctx, gid)
}
