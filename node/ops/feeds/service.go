// Package feeds creates, drops and shows feeds. The groups' leaders fill their streams.
package feeds

import (
	"cmp"
	"context"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/base/wake"
	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/node/ops/lists"
	"shardkv/node/peers/catalog"
	"shardkv/node/peers/peercall"
	"shardkv/node/peers/topology"
)

const (
	// recheck is how often a node looks at its copy of the registry, in case it was not told.
	recheck     = time.Second
	callTimeout = time.Second
)

// reportCall tells a node the list, and asks for the reports of the groups that it leads.
var reportCall = peercall.New(transport.KindFeedReports, peercall.JSON[feed.List](), peercall.JSON[Reports]())

// Reports has a report for each of some groups.
type Reports map[shard.GID]Report

// Report is that of a group's leader.
type Report struct {
	Term uint64
	feed.Report
}

// Peers is the part of *peers.Peers that the service uses.
type Peers interface {
	lists.Peers
	Table() *topology.Table
	EditFeeds(context.Context, settings.FeedEdit) (feed.List, error)
}

// Config is what the service uses of its node.
type Config struct {
	Self    string           // node id
	Net     peercall.Network // with a loopback
	Peers   Peers
	Holders func() []lists.Holder[feed.List] // of the open replicas
	Led     func() Reports                   // of the groups that this node leads
	Do      func(context.Context, kv.Command) kv.Reply
	Version func() version.Cluster
	Caches  func() settings.Caches
}

// Service is one node's part of the feeds.
type Service struct {
	cfg  Config
	list lists.Copy[feed.List]
}

// New returns a service that answers other nodes.
func New(c Config) *Service {
	s := &Service{cfg: c, list: lists.Copy[feed.List]{
		Peers: c.Peers, Edit: c.Peers.EditFeeds, Holders: c.Holders,
		InRegistry: func(r catalog.Registry) feed.List { return r.Feeds },
	}}
	reportCall.Handle(c.Net, func(_ context.Context, _ string, told feed.List) (Reports, error) {
		s.list.Offer(told)
		return c.Led(), nil
	})
	return s
}

// Settings returns the newest that this node knows.
func (s *Service) Settings() feed.List { return s.list.Get() }

// Run follows the settings until ctx ends.
func (s *Service) Run(ctx context.Context) {
	for wake.Sleep(ctx, wake.Together(recheck)) {
		s.list.Sync(ctx)
	}
}

// survey returns the report of the newest leader of each group.
func (s *Service) survey(ctx context.Context) Reports {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	all := Reports{}
	nodes := append(s.cfg.Peers.Table().LiveNodes(), s.cfg.Self)
	for _, led := range reportCall.AskAll(ctx, s.cfg.Net, nodes, s.Settings()) {
		for gid, r := range led {
			if r.Term >= all[gid].Term {
				all[gid] = r
			}
		}
	}
	return all
}

// List returns the feeds with their figures. Without feeds it asks nobody.
func (s *Service) List(ctx context.Context) (feeds []adminapi.Feed) {
	list := s.Settings()
	if len(list.Feeds) == 0 {
		return nil
	}
	all := s.survey(ctx)
	shards := 0
	for _, r := range all {
		shards += len(r.Shards)
	}
	for _, f := range list.Feeds {
		sum := all.sum(f)
		sum.Incomplete = shards != len(s.cfg.Peers.Table().Config.Owners)
		feeds = append(feeds, sum)
	}
	return feeds
}

func (all Reports) sum(f feed.Feed) adminapi.Feed {
	sum := adminapi.Feed{ID: f.ID, FeedSpec: settings.SpecOf(f)}
	for _, r := range all {
		figures, _ := r.find(f.ID)
		sum.LagSeconds = max(sum.LagSeconds, float64(figures.Lag)/1000)
		sum.Backlog += figures.Backlog
		sum.Entries += figures.Entries
		sum.Resets += figures.Resets
		sum.Error = cmp.Or(sum.Error, figures.Error)
	}
	return sum
}

func (r Report) find(id uint64) (feed.Figures, bool) {
	for _, figures := range r.Feeds {
		if figures.ID == id {
			return figures, true
		}
	}
	return feed.Figures{}, false
}
