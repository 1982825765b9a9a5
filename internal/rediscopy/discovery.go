package rediscopy

import (
	"context"
	"errors"

	"github.com/redis/go-redis/v9"
)

// slotsOnly is a hook that makes the library find a cluster's nodes with CLUSTER SLOTS,
// for which it has no option. It prefers CLUSTER SHARDS, which also lists dead
// primaries without slots. It would also pick the plain ports from that reply,
// since it does not know that our dialer speaks TLS.
type slotsOnly struct{}

func (slotsOnly) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if _, ok := cmd.(*redis.ClusterShardsCmd); ok {
			return errors.ErrUnsupported
		}
		return next(ctx, cmd)
	}
}

func (slotsOnly) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (slotsOnly) DialHook(next redis.DialHook) redis.DialHook { return next }
