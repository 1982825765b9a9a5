package peers

import (
	"context"

	"shardkv/internal/base/wake"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/catalog"
	"shardkv/node/peers/topology"
)

// Newest returns the newest config, linearizably, from the ctrler's leader.
func (p *Peers) Newest(ctx context.Context) (shard.Config, error) { return p.configs.Newest(ctx) }

// Newer returns a channel that is closed when a newer config becomes known.
func (p *Peers) Newer() <-chan struct{} { return p.configs.Newer() }

// From returns consecutive configs from num on, at most most; none if num is
// newer than the newest one known here.
func (p *Peers) From(ctx context.Context, num uint64, most int) ([]shard.Config, error) {
	return p.configs.From(ctx, num, most)
}

// ConfigOf returns config num; ctrler.ErrNoConfig if no ctrler replica that
// answers has it.
func (p *Peers) ConfigOf(ctx context.Context, num uint64) (shard.Config, error) {
	return p.configs.Of(ctx, num)
}

// CachedConfigs returns the configs in memory, in no order.
func (p *Peers) CachedConfigs() []shard.Config { return p.configs.Cached() }

// Registry returns the registry as this node's ctrler replica has it, or as it
// was last heard.
func (p *Peers) Registry() catalog.Registry { return p.registry.Get() }

// Joined says whether this node has met its cluster, and so has taken over its version. The cluster's
// ID does not show that: it comes by gossip, and the version only with a connection to a peer.
func (p *Peers) Joined() bool { return p.Config().Num > 0 || p.Registry().Cluster.ID != "" }

// FetchRegistry asks the ctrler's replicas for the registry, this node's own
// first unless it is behind. What it says is true, if perhaps not the newest.
func (p *Peers) FetchRegistry(ctx context.Context) (catalog.Registry, error) {
	return p.registry.Fetch(ctx)
}

// Settings returns those of the Registry. Until ctx ends, it fetches the registry for a number of changes.
func (p *Peers) Settings(ctx context.Context, atLeast uint64) settings.Settings {
	for p.Registry().Settings.Num < atLeast {
		if g, _ := p.registry.Fetch(ctx); g.Settings.Num < atLeast && !wake.Sleep(ctx, calls.RedirectWait) {
			break
		}
	}
	return p.Registry().Settings
}

// Removed says whether this node has been removed from the cluster. Its own
// ctrler replica may never learn that, so the other nodes' reports say it too.
func (p *Peers) Removed() bool {
	return topology.ToldRemoved(p.Table()) || p.Registry().Hosts.Removed[p.calls.Self]
}

// Recovered forgets what was heard from a Raft group before it was recovered.
// For the ctrler that includes the registry, and the configs above keep: their
// numbers will be used again.
func (p *Peers) Recovered(gid shard.GID, keep uint64) error {
	p.directory.Forget(gid)
	if gid != 0 {
		return nil
	}
	p.registry.Rewind()
	return p.configs.Rewind(keep)
}
