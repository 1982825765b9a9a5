package catalog

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"time"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/feed"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/rpc"
	"shardkv/node/peers/topology"
)

// Registry is what the ctrler has recorded besides the configs. It is shared:
// do not change it.
type Registry struct {
	At      uint64            // the log index that it shows
	Cluster placement.Cluster // ID "" while there is none
	Groups  map[shard.GID]placement.Group
	Names   map[string]string // node id -> name, of wiped nodes too
	Hosts   placement.Hosts   // empty at cluster version 1
	Layout  layout.Layout     // empty until a node has automatic roles

	Settings settings.Settings // zero before cluster version 3
	UsersID  uint64            // settings.Users.ID; zero before cluster version 5
	Caches   settings.Caches   // zero before cluster version 6
	Feeds    feed.List         // zero before cluster version 9
}

const (
	registryAge = 2 * time.Second // then the registry is asked for again
	maxNames    = 4096            // of a registry
)

// RegistryCache is the registry as last heard.
type RegistryCache struct {
	calls *calls.Caller

	rewinds
	now        Registry
	asked      time.Time // when it was asked for
	wanted     uint64    // index of a newer one that was heard of
	told       uint64    // index that the others were told of by this node, leading the ctrler
	refreshing bool
}

// NewRegistryCache returns an empty cache.
func NewRegistryCache(c *calls.Caller) *RegistryCache { return &RegistryCache{calls: c} }

// Serve answers the other nodes.
func (c *RegistryCache) Serve() { c.calls.Handle(transport.KindRegistry, c.serve) }

// Name returns the name that a node id goes by, or went by before its disk was wiped; "" if none is known.
func (c *RegistryCache) Name(node string) string {
	if name := c.calls.Directory.Name(node); name != "" {
		return name
	}
	return c.Get().Names[node]
}

// Heard implements topology.RegistryFetcher.
func (c *RegistryCache) Heard(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if index > c.wanted {
		c.wanted = index
		c.refresh()
	}
}

// Refresh implements topology.RegistryFetcher.
func (c *RegistryCache) Refresh() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refresh()
}

// Untold implements topology.RegistryFetcher.
func (c *RegistryCache) Untold(index uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	untold := index > c.told
	c.told = max(c.told, index)
	return untold
}

// Rewind forgets the registry of a ctrler that was recovered.
func (c *RegistryCache) Rewind() {
	c.rewind(func() {
		c.now, c.asked, c.wanted, c.told = Registry{}, time.Time{}, 0, 0
		c.calls.Directory.SetRemoved(nil)
	})
}

// Get returns the registry as this node's ctrler replica has it, or as it
// was last heard.
func (c *RegistryCache) Get() Registry {
	here, err := c.local()
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && here.At >= c.now.At {
		return here
	}
	return c.now
}

// Fetch asks the ctrler's replicas for the registry, in the order of ctrlers.
// What it says is true, if perhaps not the newest.
func (c *RegistryCache) Fetch(ctx context.Context) (Registry, error) {
	var errs []error
	for _, node := range ctrlers(c.calls) {
		store := c.unlessRewound()
		g, err := c.registryOf(ctx, node)
		if err == nil {
			store(func() {
				if c.asked = time.Now(); g.At > c.now.At {
					c.now = g
					c.calls.Directory.SetRemoved(g.Hosts.Removed)
				}
			})
			return g, nil
		}
		errs = append(errs, err)
		if ctx.Err() != nil {
			break
		}
	}
	if err := errors.Join(errs...); err != nil {
		return Registry{}, err
	}
	return Registry{}, ctrler.ErrNotFormed
}

// refresh asks in the background when what is known is old, or when a
// newer one was heard of. c.mu is held.
func (c *RegistryCache) refresh() {
	if c.refreshing || c.wanted <= c.now.At && (time.Since(c.asked) < registryAge || c.current()) {
		return
	}
	c.asked = time.Now()
	c.refreshing = c.calls.Tasks.Go(func() {
		ctx, cancel := context.WithTimeout(c.calls.Tasks.Ctx, fetchTimeout)
		defer cancel()
		_, err := c.Fetch(ctx)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.refreshing = false
		if err != nil {
			c.wanted = 0 // once more after registryAge, or when told again
		}
	})
}

// current says whether the ctrler's leader has reported nothing newer. c.mu is held.
func (c *RegistryCache) current() bool {
	t, at := c.calls.Table(), c.now.At
	return at > 0 && slices.ContainsFunc(t.Holders[0], func(h topology.Held) bool { return h.Node == t.Leaders[0] && h.Ready && h.Applied == at })
}

func (c *RegistryCache) registryOf(ctx context.Context, node string) (Registry, error) {
	if node == c.calls.Self {
		return c.local()
	}
	r, err := rpc.Unwrap(c.calls.Net.Call(ctx, node, transport.KindRegistry, rpc.NewRequest(0)))
	return rpc.Decode(r, err, readRegistry)
}

func (c *RegistryCache) local() (Registry, error) {
	replica, ok := c.calls.Host.Ctrler()
	if !ok {
		return Registry{}, ctrler.ErrNotFormed
	}
	at := replica.Status().Applied // before the state: what it shows is that or newer
	s := replica.State()
	cluster, ok := s.Cluster()
	if !ok {
		return Registry{}, ctrler.ErrNotFormed
	}
	return Registry{at, cluster, s.Groups(), s.Nodes(), s.Hosts(), s.Layout(), s.Settings(), s.Users().ID, s.Caches(), s.Feeds()}, nil
}

func (g Registry) append(b []byte) []byte {
	b = g.Cluster.Append(binary.AppendUvarint(b, g.At))
	b = binary.AppendUvarint(b, uint64(len(g.Groups)))
	for _, gid := range slices.Sorted(maps.Keys(g.Groups)) {
		b = g.Groups[gid].Append(binary.AppendUvarint(b, uint64(gid)))
	}
	names := slices.Sorted(maps.Keys(g.Names))
	names = names[:min(len(names), maxNames)]
	b = binary.AppendUvarint(b, uint64(len(names)))
	for _, id := range names {
		b = wire.AppendString(wire.AppendString(b, id), g.Names[id])
	}
	withCaches := g.Caches.Num > 0 || g.Feeds.Num > 0 // a part needs all before it
	withUsers := g.UsersID != 0 || withCaches
	withSettings := g.Settings.Num > 0 || withUsers
	withLayout := g.Layout.Num > 0 || withSettings
	if len(g.Hosts.Voters)+len(g.Hosts.Removed) > 0 || withLayout {
		b = placement.AppendHosts(b, g.Hosts)
	}
	if withLayout {
		b = g.Layout.Append(b)
	}
	if withSettings {
		b = g.Settings.Append(b)
	}
	if withUsers {
		b = binary.AppendUvarint(b, g.UsersID)
	}
	if withCaches {
		b = g.Caches.Append(b)
	}
	if g.Feeds.Num > 0 {
		b = g.Feeds.Append(b)
	}
	return b
}

func readRegistry(r *wire.Reader) Registry {
	g := Registry{At: r.Uvarint(), Cluster: placement.ReadCluster(r), Groups: map[shard.GID]placement.Group{}, Names: map[string]string{}}
	for range rpc.Count(r, 8, rpc.MaxGroups) {
		gid := shard.ReadGID(r)
		g.Groups[gid] = placement.ReadGroup(r)
	}
	for range rpc.Count(r, 2, maxNames) {
		id := r.String()
		g.Names[id] = r.String()
	}
	if r.Len() > 0 {
		g.Hosts = placement.ReadHosts(r)
	}
	if r.Len() > 0 {
		g.Layout = layout.Read(r)
	}
	if r.Len() > 0 {
		g.Settings = settings.Read(r)
	}
	if r.Len() > 0 {
		g.UsersID = r.Uvarint()
	}
	if r.Len() > 0 {
		g.Caches = settings.ReadCaches(r)
	}
	if r.Len() > 0 {
		g.Feeds = feed.ReadList(r)
	}
	return g
}

func (c *RegistryCache) serve(_ context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
	if err := r.Close(); err != nil {
		return nil, err
	}
	g, err := c.local()
	if err != nil {
		return nil, err
	}
	return g.append(b), nil
}
