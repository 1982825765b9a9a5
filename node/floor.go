package node

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/membership"
)

// reachFloor raises the data directory to version.Floor, before the node listens or opens a replica.
// Each leader then logs that version before any other entry.
//
// Older releases refuse a raised directory, and cannot talk to its node. So while one of them still
// runs, the node stops here and the operator can go back. If such a node is cut off now, the handshake
// keeps it out later, which costs availability but no data.
func (n *Node) reachFloor(ctx context.Context) error {
	if n.dir.Version() >= version.Floor {
		return nil
	}
	members, err := membership.Running(ctx, n.gossipConfig())
	if err != nil {
		return listening(ctx, "gossip", n.cfg.Listen.Gossip, err)
	}
	var older []string
	for _, m := range members {
		if m.Supports < version.Floor {
			older = append(older, m.Name)
		}
	}
	if len(older) > 0 && !n.anyAtFloor(ctx, members) {
		return fmt.Errorf("a release before 0.%d.0 runs on %.300s, and nothing was changed: stop all nodes before you start this release, or first upgrade each to 0.%[1]d.0",
			version.Floor, strings.Join(older, ", "))
	}
	return n.dir.SaveVersion(version.Floor)
}

// anyAtFloor says whether the cluster has been raised already. Its old nodes are shut out then, and hold nobody up.
func (n *Node) anyAtFloor(ctx context.Context, members []membership.Member) bool {
	c := n.transportConfig(ctx)
	return slices.ContainsFunc(members, func(m membership.Member) bool {
		if m.Supports < version.Floor || m.Cluster == "" {
			return false
		}
		c.NameOf = func(string) string { return m.Name }
		v, err := transport.VersionOf(ctx, c, m.Node, m.Peer)
		return err == nil && v >= version.Floor
	})
}
