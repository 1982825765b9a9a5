package router

import (
	"context"

	"shardkv/internal/shard"
	"shardkv/node/router/delivery"
)

// keys returns where keys lie. It is right once awaitConfig has returned nil.
func (r *Router) keys() shard.Map { return r.dispatcher.Keys() }

// awaitConfig waits until a new or wiped node has met its cluster. Until then it knows neither the
// key families nor the cluster version. key only serves the text of the error.
func (r *Router) awaitConfig(ctx context.Context, key []byte) error {
	if r.dispatcher.KnowsKeys() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	for {
		changed := r.cfg.Table.Changed()
		if r.dispatcher.KnowsKeys() {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return delivery.Reason{Cause: delivery.NoOwner, Shard: r.keys().Of(key)}.Err()
		case <-r.ctx.Done():
			return delivery.Reason{Cause: delivery.Closing}.Err()
		}
	}
}
