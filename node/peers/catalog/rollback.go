package catalog

import (
	"bytes"
	"context"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/peers/rpc"
	"shardkv/node/peers/topology"
)

// A ctrler whose hosts return from disk snapshots forgets configs and entries of its log, and uses
// their numbers again. Other nodes may still have them, and must neither spread nor keep them.

const (
	// confirmTimeout bounds a question to the ctrler's leader, which delays a config.
	confirmTimeout = 500 * time.Millisecond
	verifyEvery    = time.Second
)

// ctrlerLeader returns the report of the ctrler's leader, if it serves.
func ctrlerLeader(t *topology.Table) (leader topology.Held, ok bool) {
	for _, h := range t.Holders[0] {
		if h.Node == t.Leaders[0] && h.Ready {
			return h, true
		}
	}
	return leader, false
}

// takenAbove says whether a group has applied a config above num. Its shards may have moved, so
// routing needs that config even if the ctrler has forgotten it. Followers count only without a leader.
func takenAbove(t *topology.Table, num uint64) bool {
	for gid, held := range t.Holders {
		leader := t.Leaders[gid]
		if gid != 0 && slices.ContainsFunc(held, func(h topology.Held) bool { return h.Config > num && (leader == "" || leader == h.Node) }) {
			return true
		}
	}
	return false
}

// settledByCtrler fetches the newest config from the ctrler's leader, if another node has one that the
// leader has not reported. It says whether that node need not be asked.
func (h *Configs) settledByCtrler(ctx context.Context, node string, num uint64) bool {
	if leader, ok := ctrlerLeader(h.calls.Table()); !ok || leader.Node == node || leader.Config >= num {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	newest, err := h.Newest(ctx)
	return err == nil && (newest.Num >= num || !takenAbove(h.calls.Table(), newest.Num))
}

// Verify drops the configs and the registry whenever the ctrler has forgotten them, until ctx ends.
// It asks each new leader, and one that seems to be behind this node.
func Verify(ctx context.Context, configs *Configs, registry *RegistryCache) {
	var verified uint64 // the term of the last leader that was asked
	for wake.Sleep(ctx, wake.Together(verifyEvery)) {
		leader, ok := ctrlerLeader(configs.calls.Table())
		behind := leader.Config < configs.cache.Newest().Num || leader.Applied < registry.Get().At
		if ok && (behind || leader.Term != verified) && verify(ctx, configs, registry, leader.Node) == nil {
			verified = leader.Term
		}
	}
}

// verify compares what this node had before a read barrier with what the leader has after it.
// It follows no redirect, because only the node that has passed the barrier is sure to lack nothing.
func verify(ctx context.Context, configs *Configs, registry *RegistryCache, leader string) error {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	own := configs.cache.Newest()
	at := registry.Get().At
	r, err := configs.calls.Ask(ctx, leader, transport.KindNewest, rpc.NewRequest(0), configs.newestHere)
	newest, err := rpc.Decode(r, err, shard.ReadConfig)
	if err != nil {
		return err
	}
	forgotten := newest.Num < own.Num || newest.Num == own.Num && !bytes.Equal(newest.Append(nil), own.Append(nil))
	if forgotten && own.Num > 0 && !takenAbove(configs.calls.Table(), newest.Num) {
		configs.log.Warn("the ctrler has forgotten a config, which is dropped", "config", own.Num)
		if err := configs.Rewind(0); err != nil {
			return err
		}
		configs.Adopter()(newest)
	}
	if at == 0 {
		return nil
	}
	theirs, err := registry.registryOf(ctx, leader)
	if err == nil && theirs.At < at {
		registry.Rewind()
		_, err = registry.Fetch(ctx)
	}
	return err
}
