package node

import (
	"context"
	"fmt"
	"hash/crc32"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/node/config"
	"shardkv/node/peers/control"
)

const (
	oneWayDelay = 500 * time.Microsecond
	slowDelay   = 20 * time.Millisecond
	stallTime   = 300 * time.Millisecond
	stallGap    = 30 * time.Millisecond
)

// virtualCluster runs in virtual time, with a round trip of 1 ms between any two nodes and to their clients.
type virtualCluster struct {
	t     *testing.T
	nodes []*Node
	tags  map[shard.GID][]string // hash tags of the group's shards
}

// newVirtualCluster puts group 1 on the first nodes, and each further group one node later.
func newVirtualCluster(t *testing.T, nodes, groups, replicas int) *virtualCluster {
	c := &virtualCluster{t: t, tags: map[shard.GID][]string{}}
	o := DevOptions{Nodes: nodes, Replicas: replicas, Shards: 64, ClientPort: 7000}
	dir := t.TempDir()
	t.Cleanup(func() { closeAll(c.nodes) })
	for i := range nodes {
		cfg := o.node(i, dir)
		for g := range groups {
			if (i-g+nodes)%nodes < replicas {
				cfg.Roles.Groups = append(cfg.Roles.Groups, shard.GID(g+1))
			}
		}
		networkOf(t).streams.Delay(cfg.Listen.Peer, oneWayDelay)
		networkOf(t).streams.Delay(cfg.Listen.Client, oneWayDelay)
		c.nodes = append(c.nodes, c.open(cfg))
	}
	for _, n := range c.nodes {
		await(t, "service", func() bool { return len(n.peers.Config().Groups) == groups && n.allServing(t.Context()) })
	}
	for g := range groups {
		c.lead(shard.GID(g+1), c.nodes[g%nodes])
	}
	settle()
	owners := c.nodes[0].peers.Config().Owners
	for i := range 4 * len(owners) {
		tag := fmt.Sprintf("{%d}", i)
		gid := owners[shard.Of([]byte(tag), len(owners))]
		c.tags[gid] = append(c.tags[gid], tag)
	}
	return c
}

// lead gives a group its leader. Left to the elections, a node might lead two, which halves some counts of calls.
func (c *virtualCluster) lead(gid shard.GID, leader *Node) {
	await(c.t, "leader", func() bool {
		for _, n := range c.nodes {
			if g := n.replicas.Group(gid); n != leader && g != nil && g.Raft().Leading {
				_ = g.HandOver(c.t.Context(), func(server string) bool { return shard.NodeOf(server) == leader.dir.Node() })
			}
		}
		g := leader.replicas.Group(gid)
		return g != nil && g.Raft().Ready
	})
}

func (c *virtualCluster) open(cfg config.Config) *Node {
	n, err := openNode(c.t, cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

// place turns a word such as "jobs@2" into the name of a key in group 2.
func (c *virtualCluster) place(word string) string {
	name, group, found := strings.Cut(word, "@")
	if !found {
		return word
	}
	tags := c.tags[shard.GID(group[0]-'0')]
	return name + tags[crc32.ChecksumIEEE([]byte(name))%uint32(len(tags))]
}

func (c *virtualCluster) setCache(db uint8, size int64) {
	if _, err := c.nodes[0].caches.Change(c.t.Context(), settings.Cache{DB: db, Size: size}, true); err != nil {
		c.t.Fatal(err)
	}
	settle()
}

// fault strikes all nodes of a group until the test ends.
func (c *virtualCluster) fault(kind string, gid shard.GID) {
	for i, n := range c.nodes {
		if !slices.Contains(n.cfg.Roles.Groups, gid) {
			continue
		}
		switch kind {
		case "slow":
			networkOf(c.t).streams.Delay(n.cfg.Listen.Peer, slowDelay)
		case "stalling":
			c.keepStalling(n, stallTime)
		case "frozen":
			c.keepStalling(n, time.Hour)
		case "frozen-followers":
			if !n.replicas.Group(gid).Raft().Leading {
				c.keepStalling(n, time.Hour)
			}
		case "dead":
			closeAll([]*Node{n})
		case "short-disk":
			closeAll([]*Node{n})
			cfg := n.cfg
			cfg.Storage.MinFree = config.Space{Bytes: 1 << 60}
			c.nodes[i] = c.open(cfg)
			await(c.t, "service", func() bool { return c.nodes[i].allServing(c.t.Context()) })
		default:
			c.t.Fatalf("unknown fault %q", kind)
		}
	}
}

// keepMoving has groups leave and join, and moves single shards, until the test ends. The slowest
// group stays so many configs behind.
func (c *virtualCluster) keepMoving(backlog int) {
	n := c.nodes[0]
	groups, shards := len(n.peers.Config().Groups), n.cfg.Cluster.Shards
	change := func(ctx context.Context, change control.Change) {
		_, _ = n.peers.Change(ctx, change) // A move to the shard's owner is refused.
	}
	c.repeat(func(ctx context.Context) {
		if c.lag() >= backlog {
			wake.Sleep(ctx, 10*time.Millisecond)
			return
		}
		gid := shard.GID(1 + rand.N(groups))
		change(ctx, control.Change{Verb: control.Leave, GIDs: []shard.GID{gid}})
		for ctx.Err() == nil && len(c.newest(ctx).Groups) < groups {
			change(ctx, control.Change{Verb: control.Join, GIDs: []shard.GID{gid}})
		}
		for range 4 {
			change(ctx, control.Change{Verb: control.Move, Shard: uint64(rand.N(shards)), To: shard.GID(1 + rand.N(groups))})
		}
	})
}

func (c *virtualCluster) newest(ctx context.Context) shard.Config {
	config, _ := c.nodes[0].peers.Newest(ctx)
	return config
}

// lag returns how many configs the slowest replica has yet to take.
func (c *virtualCluster) lag() (configs int) {
	for _, n := range c.nodes {
		for _, gid := range n.cfg.Roles.Groups {
			_, view, _ := n.replicas.Group(gid).Published()
			configs = max(configs, int(c.nodes[0].peers.Config().Num)-int(view.Num()))
		}
	}
	return configs
}

// repeat runs step again and again, until the test ends.
func (c *virtualCluster) repeat(step func(context.Context)) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	c.t.Cleanup(wg.Wait)
	c.t.Cleanup(cancel)
	wg.Go(func() {
		for ctx.Err() == nil {
			step(ctx)
		}
	})
}

// keepStalling holds back a node's messages for a time, again and again.
func (c *virtualCluster) keepStalling(n *Node, stall time.Duration) {
	streams := networkOf(c.t).streams
	c.repeat(func(ctx context.Context) {
		c.eachLink(n, streams.Cut)
		wake.Sleep(ctx, stall)
		c.eachLink(n, streams.Heal)
		wake.Sleep(ctx, stallGap)
	})
}

// eachLink changes both directions between a node and each other one.
func (c *virtualCluster) eachLink(n *Node, change func(from, to string)) {
	for _, other := range c.nodes {
		change(n.cfg.Listen.Peer, other.cfg.Listen.Peer)
		change(other.cfg.Listen.Peer, n.cfg.Listen.Peer)
	}
}

// counters sums the nodes' metrics, both by name and by "name/label".
func (c *virtualCluster) counters() map[string]float64 {
	sums := map[string]float64{}
	for _, n := range c.nodes {
		if n.closing.Load() {
			continue
		}
		families, err := n.metrics.Registry.Gather()
		if err != nil {
			c.t.Fatal(err)
		}
		for _, f := range families {
			name := strings.TrimPrefix(f.GetName(), "shardkv_")
			for _, m := range f.Metric {
				value := m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
				sums[name] += value
				for _, label := range m.Label {
					sums[name+"/"+label.GetValue()] += value
				}
			}
		}
	}
	return sums
}
