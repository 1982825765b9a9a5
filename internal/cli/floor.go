package cli

import (
	"context"
	"fmt"
	"net/http"

	"shardkv/internal/version"
	"shardkv/node/api"
)

// belowFloor returns the refusal for a node whose cluster version this program does not work with, or nil.
func belowFloor(node api.Node) error {
	if node.ClusterVersion >= int(version.Floor) {
		return nil
	}
	if node.ClusterVersion == int(version.Oldest) { // A new or wiped node of release 0.8.0 says so, and may join at any moment.
		text := fmt.Sprintf("%s has not joined its cluster yet, or that is below version %d: see `shardkv status`", readable(node.Name), version.Floor)
		return &refusal{http.StatusServiceUnavailable, text}
	}
	return fmt.Errorf("%s runs release %s below cluster version %d, and nothing was changed: use the shardkv of that release, or finish the upgrade",
		readable(node.Name), readable(node.Version), version.Floor)
}

// checkFloor asks the node for its cluster version, until one has shown that it is high enough. It never falls.
func (c *client) checkFloor(ctx context.Context) error {
	if c.atFloor.Load() {
		return nil
	}
	var node api.Node
	if _, err := c.get(ctx, "/v1/node", nil, answerTimeout, &node); err != nil {
		return err
	}
	err := belowFloor(node)
	c.atFloor.CompareAndSwap(false, err == nil)
	return err
}
