package node

import (
	"context"
	"fmt"
	"strings"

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
	older, err := membership.Older(ctx, n.gossipConfig(), version.Floor)
	if err != nil {
		return listening(ctx, "gossip", n.cfg.Listen.Gossip, err)
	}
	if len(older) > 0 {
		return fmt.Errorf("a release before 0.%d.0 runs on %.300s, and nothing was changed: stop all nodes before you start this release, or first upgrade each to 0.%[1]d.0",
			version.Floor, strings.Join(older, ", "))
	}
	return n.dir.SaveVersion(version.Floor)
}
