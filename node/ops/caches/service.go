// Package caches changes and shows the databases that are caches, and carries the calls between their evictors.
package caches

import (
	"context"
	"sync"
	"time"

	"shardkv/group"
	"shardkv/internal/base/wake"
	"shardkv/internal/cache"
	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/api"
	"shardkv/node/local/metrics"
	"shardkv/node/ops/lists"
	"shardkv/node/peers"
	"shardkv/node/peers/catalog"
	"shardkv/node/peers/peercall"
	"shardkv/node/router"
)

const (
	// recheck is how often a node looks at its copy of the registry, in case it was not told.
	recheck = time.Second
	// readsEvery is how often replicas send the keys that they have read.
	readsEvery  = 100 * time.Millisecond
	callTimeout = time.Second
	pageTimeout = 5 * time.Second
)

var (
	// useCall tells a node the settings, and asks for its figures.
	useCall = peercall.New(transport.KindCacheUse, peercall.JSON[settings.Caches](), peercall.JSON[nodeUse]())
	// claimsCall is a useCall that also tells the caller's figures.
	claimsCall   = peercall.New(transport.KindCacheClaims, peercall.JSON[nodeUse](), peercall.JSON[nodeUse]())
	accessesCall = peercall.New(transport.KindCacheAccesses, peercall.Gob[replicaReads](), peercall.Empty)
	pageCall     = peercall.New(transport.KindCacheRecency, peercall.JSON[cache.Cursor](), peercall.Gob[cache.Page]())
)

// Config is what the service uses of its node.
type Config struct {
	Self     string           // node id
	Net      peercall.Network // with a loopback
	Peers    *peers.Peers
	Router   func() *router.Router // it opens later, since it needs Databases
	Counters *metrics.Keyspace
	Replicas func() []*group.Group // those that are open
	Status   func(context.Context) api.Status
	Feeds    func() feed.List
}

// Service is one node's part of the caches.
type Service struct {
	cfg     Config
	reports reports
	list    lists.Copy[settings.Caches]

	mu      sync.Mutex
	evicted int64 // the highest count of the cluster so far
}

// New returns a service that answers other nodes.
func New(c Config) *Service {
	s := &Service{cfg: c, reports: reports{groups: map[shard.GID]heard{}, calls: map[string]*call{}}}
	s.list = lists.Copy[settings.Caches]{
		Peers: c.Peers, Edit: c.Peers.EditCaches, Holders: s.evictors,
		InRegistry: func(r catalog.Registry) settings.Caches { return r.Caches },
	}
	useCall.Handle(c.Net, s.serveUse)
	claimsCall.Handle(c.Net, s.serveClaims)
	accessesCall.Handle(c.Net, s.serveAccesses)
	pageCall.Handle(c.Net, s.servePage)
	return s
}

// evictors returns those of the open replicas, each connected to the other nodes.
func (s *Service) evictors() (all []lists.Holder[settings.Caches]) {
	for _, g := range s.cfg.Replicas() {
		g.Caches().Connect(s)
		all = append(all, g.Caches())
	}
	return all
}

// Settings returns the newest that this node knows.
func (s *Service) Settings() settings.Caches { return s.list.Get() }

// Databases returns those that are caches. It takes no lock, since the router asks for every request.
func (s *Service) Databases() (dbs kv.DBSet) {
	for _, c := range s.list.Peek().List {
		dbs.Add(c.DB)
	}
	return dbs
}

// Run follows the settings until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for pause := readsEvery; wake.Sleep(ctx, wake.Together(pause)); {
		newest := s.list.Sync(ctx)
		for _, g := range s.cfg.Replicas() {
			s.passOnReads(ctx, g, &calls)
		}
		pause = recheck
		if len(newest.List) > 0 {
			pause = readsEvery
		}
	}
}
