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
	name := readable(node.Name)
	switch v := version.Cluster(node.ClusterVersion); {
	case v >= version.Floor:
		return nil
	case v == 0: // Releases before 0.8.0 do not tell it.
		return fmt.Errorf("%s runs release %s, which is too old for this shardkv: use the shardkv of that release, or upgrade the whole cluster",
			name, readable(node.Version))
	case v == version.Oldest: // A new or wiped node of release 0.8.0 says so, and may join at any moment.
		text := fmt.Sprintf("%s has not joined its cluster yet, or that is below version %d: see `shardkv status`", name, version.Floor)
		return &refusal{http.StatusServiceUnavailable, text}
	}
	return fmt.Errorf("%s is at cluster version %d, and this shardkv needs %d: run `shardkv upgrade finalize`, or use the shardkv of release %s",
		name, node.ClusterVersion, version.Floor, readable(node.Version))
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
