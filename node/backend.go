package node

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/group"
	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/api"
	"shardkv/node/config"
	"shardkv/node/peers/topology"
	"shardkv/node/redis/execute"
	"shardkv/node/redis/introspect"
	"shardkv/node/router"
	"shardkv/node/router/reads"
	"shardkv/node/router/walkscope"
)

// backend executes for the Redis connections of this node.
type backend struct{ n *Node }

// conn makes a router.Conn of the options that the Redis side knows.
type conn struct{ *router.Conn }

func (c conn) Do(ctx context.Context, cmds []kv.Command, o execute.Options) []kv.Reply {
	return c.Conn.Do(ctx, cmds, router.Options(o))
}

// runUpkeep executes the node's own commands on collections until it closes.
func (n *Node) runUpkeep() {
	c := n.router.Conn()
	defer c.Close()
	n.upkeep.Run(n.ctx, func(cmd kv.Command) kv.Reply { return c.Do(n.ctx, []kv.Command{cmd}, router.Options{})[0] })
}

// deliverToFeed is the relay.DeliverFunc of this node's replicas.
func (n *Node) deliverToFeed(ctx context.Context, cmd kv.Command, to shard.ID) (kv.Reply, error) {
	c := n.router.Conn()
	defer c.Close()
	replies, err := c.DoInShards(ctx, []kv.Command{cmd}, []shard.ID{to})
	if err != nil {
		return kv.Reply{}, err
	}
	return replies[0], nil
}

func (b backend) Conn() execute.Backend { return conn{b.n.router.Conn()} }

func (b backend) Scan(ctx context.Context, within walkscope.Shards, cursor uint64, o execute.ScanOptions) (uint64, [][]byte, error) {
	return b.n.router.Scan(ctx, within, group.Walk{DB: o.DB, Type: o.Type, Pattern: o.Pattern, Limit: o.Search}, cursor, o.Count)
}

func (b backend) DBSize(ctx context.Context, within walkscope.Shards) (int64, error) {
	return b.n.router.DBSize(ctx, within)
}

var errLeaderless = kv.NewError(kv.Unavailable, "TRYAGAIN some shards have no leader, so no master would cover their keys: see `shardkv status`")

// Leaders implements walkscope.Leader. It waits for elections.
func (b backend) Leaders(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, b.n.cfg.Client.Timeout)
	defer cancel()
	for {
		if leaders, complete := leadersOf(b.n.peers.Table()); complete {
			return leaders, nil
		}
		if !wake.Sleep(ctx, 50*time.Millisecond) {
			return nil, errLeaderless
		}
	}
}

func leadersOf(t *topology.Table) (leaders []string, complete bool) {
	for _, gid := range t.Config.Owners {
		if gid == 0 || !t.Nodes[t.Leaders[gid]].Reachable() {
			return nil, false
		}
		leaders = append(leaders, t.Leaders[gid])
	}
	return leaders, len(leaders) > 0
}

// Topology shows the cluster as CLUSTER SLOTS and its kin do.
func (b backend) Topology() introspect.Topology {
	t := b.n.peers.Table()
	top := introspect.Topology{Self: b.n.dir.Node(), Epoch: t.Config.Num}
	for id, n := range t.Nodes {
		host, port, err := net.SplitHostPort(n.Client)
		if err != nil {
			continue
		}
		num, _ := strconv.Atoi(port)
		top.Nodes = append(top.Nodes, introspect.Peer{ID: id, Name: n.Name, Host: host, Port: num, Alive: n.Reachable()})
	}
	slices.SortFunc(top.Nodes, func(a, b introspect.Peer) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	top.Ranges = ranges(t)
	return top
}

// ranges joins neighbouring shards of one owner.
func ranges(t *topology.Table) (list []introspect.SlotRange) {
	shards := len(t.Config.Owners)
	for i, gid := range t.Config.Owners {
		first, last := shard.SlotRange(shard.ID(i), shards)
		if gid == 0 {
			continue
		}
		if n := len(list); n > 0 && list[n-1].GID == uint32(gid) && list[n-1].Last+1 == first {
			list[n-1].Last = last
			continue
		}
		r := introspect.SlotRange{First: first, Last: last, GID: uint32(gid), Leader: t.Leaders[gid]}
		for _, h := range t.Holders[gid] {
			if h.Node != r.Leader {
				r.Replicas = append(r.Replicas, h.Node)
			}
		}
		slices.Sort(r.Replicas)
		list = append(list, r)
	}
	return list
}

// info is what INFO says of the node.
func (n *Node) info() introspect.Info {
	k := &n.metrics.Keyspace
	return introspect.Info{
		Version: api.Version(), Node: n.cfg.Name, Cluster: n.cfg.Cluster.Name, Keys: countKeys(n.peers.Table(), n.peers.Registry().Groups),
		Hits: k.Hits(), Misses: k.Misses(), Expired: k.Expired.Load(),
	}
}

func (n *Node) keyspace() (stats []introspect.DBStats, err error) {
	dbs, err := n.peers.Keyspace(n.ctx)
	for _, db := range dbs {
		stats = append(stats, introspect.DBStats(db))
	}
	return stats, err
}

// countKeys adds up the leaders' estimates; -1 if shards may be at a group without a leader,
// which need not be in the config any more.
func countKeys(t *topology.Table, groups map[shard.GID]placement.Group) (keys int64) {
	served, leaderless := 0, len(groups) == 0
	for gid := range groups {
		led := false // The news of a leader comes before its report, and only a leader's has counts.
		for _, h := range t.Holders[gid] {
			if h.Node == t.Leaders[gid] && h.Leading {
				led = true
				keys += h.Keys
				served += h.States[migrate.Serving] + h.States[migrate.GCing] + h.States[migrate.Leaving]
			}
		}
		leaderless = leaderless || !led
	}
	if leaderless && served < len(t.Config.Owners) {
		return -1
	}
	return keys
}

// balances are the router's words for client.balance.
var balances = map[string]reads.Balance{
	config.BalanceLeader: reads.ToLeader, config.BalanceRoundRobin: reads.RoundRobin, config.BalanceLeastOutstanding: reads.LeastOutstanding,
}

// knownKeys is redis.Config.Keys. Before the first config, the cluster's key families are unknown.
func (n *Node) knownKeys() shard.Map {
	config := n.peers.Config()
	if config.Num == 0 {
		return shard.Map{}
	}
	return config.Map()
}
