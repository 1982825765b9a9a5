package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"shardkv/group"
	"shardkv/internal/adminapi"
	"shardkv/internal/changes"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/node/api"
	"shardkv/node/local/datadir"
	"shardkv/node/messaging/changefeed"
	"shardkv/node/messaging/notify"
	"shardkv/node/ops/backups"
	"shardkv/node/ops/diagnostics"
	"shardkv/node/ops/events"
	"shardkv/node/ops/recovery"
	"shardkv/node/ops/traffic"
	"shardkv/node/ops/upgrade"
	"shardkv/node/peers/peercall"
	"shardkv/node/script"
)

// This file connects the smaller services to the node, in the order in which they open.

func (n *Node) openUpgrade(context.Context) error {
	n.upgrade = upgrade.New(upgrade.Config{
		Self: n.dir.Node(), Net: n.trans, Gossip: n.members, Led: n.ledVersions, Joined: func() bool { return n.peers.Joined() },
		Status:    func(ctx context.Context) api.Status { return n.admin.Status(ctx) },
		ConfigNum: func() uint64 { return n.peers.Config().Num },
		Founders:  func(gid uint32) []string { return n.peers.Config().Groups[shard.GID(gid)].Members },
		Names:     func() []string { return slices.Collect(maps.Values(n.peers.Registry().Names)) },
	})
	return nil
}

// ledVersions returns the cluster version in the log of each Raft group that this node leads.
func (n *Node) ledVersions() map[uint32]version.Cluster {
	led := map[uint32]version.Cluster{}
	if c := n.replicas.Ctrler(); c != nil && c.Status().Ready {
		led[0] = c.State().Version()
	}
	for _, g := range n.ledGroups() {
		_, view, _ := g.Published()
		led[uint32(g.GID())] = view.Version()
	}
	return led
}

func (n *Node) openRecovery(context.Context) error {
	n.recovery = &recovery.Service{Dir: n.dir, Net: n.trans, Peers: n.peers, Replicas: n.replicas, Users: n.storedUsers.Users, Log: n.log}
	n.recovery.Start()
	return nil
}

// learnRecoveries is called by the transport, which opens before what must be fenced.
func (n *Node) learnRecoveries(encoded string) error {
	if !n.listed.Load() {
		return errors.New("this node is starting")
	}
	return n.dir.Recoveries.Merge(encoded)
}

func (n *Node) openTraffic(context.Context) error {
	n.tracker = traffic.NewTracker(n.cfg.Cluster.Shards, n.cfg.Client.SpreadHotKeys, func() []shard.GID { return n.peers.Config().Owners })
	n.traffic = traffic.NewService(n.dir.Node(), n.tracker, n.trans, n.peers.Table, func() [][]shard.ID { return n.peers.Registry().Layout.Together })
	return nil
}

func (n *Node) openScripts(context.Context) error {
	n.scripts = script.NewCache(n.trans, n.livePeers)
	return nil
}

// openChanges prepares the change stream, which stays idle until a client needs it.
func (n *Node) openChanges(context.Context) error {
	n.changes = changefeed.New(changefeed.Config{
		Shards: n.cfg.Cluster.Shards, Routes: n.peers, Serve: n.serveChanges,
		Net: peercall.WithLoopback(n.dir.Node(), n.trans),
	})
	n.wg.Go(func() { n.changes.Run(n.ctx) })
	n.notify = notify.New(notify.Config{Ctrler: n.peers, Broker: n.broker, Network: n.trans, Peers: n.livePeers, Feed: n.changes, Joined: n.peers.Joined})
	return n.metrics.Registry.Register(n.changes)
}

func (n *Node) serveChanges(ctx context.Context, req changes.Request) (changes.Answer, error) {
	if g := n.replicas.Group(req.GID); g != nil {
		return g.Changes(ctx, req)
	}
	return changes.Answer{}, group.ErrClosed
}

func (n *Node) openBackups(context.Context) error {
	n.backups = backups.New(backups.Config{
		Self: n.dir.Node(), Shards: n.cfg.Cluster.Shards, Net: n.trans, Peers: n.peers, Router: n.router,
		Group: n.replicas.Group, Wall: n.steady.Earliest, ClockStep: n.steady.Step, Budget: n.budget, HistoryFile: n.dir.Path(datadir.BackupsFile), Log: n.log,
		Cluster:   func() string { return n.dir.Cluster().ID },
		Users:     n.storedUsers,
		Notify:    n.notify,
		Caches:    n.caches,
		Feeds:     n.feeds,
		Confirm:   func() { n.confirmed.Store(true) },
		Wrote:     n.countWrite,
		Stored:    n.rebalance.StoredBytes,
		SpareDisk: func() int64 { return n.disk.State().Free - n.disk.Threshold() },
	})
	return n.metrics.Registry.Register(n.backups)
}

func (n *Node) countWrite(cmd kv.Command) {
	if n.started.Load() { // The client port opens last.
		n.redis.CountWrite(cmd)
	}
}

func (n *Node) openDiagnostics(context.Context) error {
	n.loopback = peercall.WithLoopback(n.dir.Node(), n.trans)
	n.diagnostics = diagnostics.New(diagnostics.Config{
		Self: n.dir.Node(), Net: n.loopback, Table: n.peers.Table,
		Replica: n.replicas.Group, Router: n.router, Joined: n.peers.Joined,
	})
	n.events.Open(events.Config{Net: n.trans, Peers: n.livePeers, File: n.dir.Path(datadir.EventsFile), Log: n.log})
	return nil
}

// Self adds where a client can turn if this node fails.
func (c cluster) Self() api.Node {
	self := c.Service.Self()
	var others []string
	for _, m := range c.n.members() {
		if m.Alive && m.Node != self.ID {
			others = append(others, m.HTTP)
		}
	}
	self.ClusterID = c.n.dir.Cluster().ID
	self.ClusterVersion = int(c.n.trans.Version())
	self.OtherNodes = strings.Join(others, ",")
	return self
}

// Status adds what is known of backups, caches, feeds and users. Each part may wait for a group that is down.
func (c cluster) Status(ctx context.Context) api.Status {
	var lastBackup string
	var caches []adminapi.Cache
	var feeds []adminapi.Feed
	var problems, warnings, cacheWarnings []string
	var asking sync.WaitGroup
	asking.Go(func() { lastBackup, problems, warnings = c.n.backups.Report(ctx) })
	asking.Go(func() { caches, cacheWarnings = c.n.caches.Report(ctx) })
	asking.Go(func() { feeds = c.n.feeds.List(ctx) })
	s := c.Service.Status(ctx)
	asking.Wait()
	s.LastBackup = lastBackup
	s.Problems = append(s.Problems, problems...)
	s.Standby = c.n.backups.Standby(ctx)
	if s.Standby != nil && s.Standby.Unconfirmed {
		s.Problems = append(s.Problems, s.Standby.Problem)
	} else if s.Standby != nil && s.Standby.Problem != "" {
		s.Problems = append(s.Problems, "the standby cannot go on: "+s.Standby.Problem)
	}
	s.Caches = caches
	s.Feeds = feeds
	s.Warnings = slices.Concat(warnings, cacheWarnings, c.n.userWarnings(s.Members), s.Warnings)
	if c.n.started.Load() {
		s.SentinelMasters = c.n.sentinel.Masters()
	}
	return s
}

// ledRecords returns the intents and decisions of the shards that this node leads.
func (n *Node) ledRecords() (records []*txn.Record) {
	for _, g := range n.ledGroups() {
		_, view, _ := g.Published()
		for _, rec := range view.Transactions().All() {
			if view.Shard(rec.Shard).Status.Serves() {
				records = append(records, rec)
			}
		}
	}
	return records
}
