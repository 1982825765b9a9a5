// Package caches changes and shows the databases that are caches. It takes their settings from the
// ctrler to this node's replicas, and carries the calls between their evictors.
//
// Only settings that the ctrler has stored are passed on, and the highest number wins everywhere.
// So a node may take them from any other, however late they come.
package caches

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group"
	"shardkv/internal/base/wake"
	"shardkv/internal/cache"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/api"
	"shardkv/node/local/metrics"
	"shardkv/node/peers"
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
}

// Service is one node's part of the caches.
type Service struct {
	cfg     Config
	reports reports

	mu      sync.Mutex
	newest  atomic.Pointer[settings.Caches] // is read without mu
	evicted int64                           // the highest count of the cluster so far
}

// New returns a service that answers other nodes.
func New(c Config) *Service {
	s := &Service{cfg: c, reports: reports{groups: map[shard.GID]heard{}, calls: map[string]*call{}}}
	s.newest.Store(new(settings.Caches))
	useCall.Handle(c.Net, s.serveUse)
	claimsCall.Handle(c.Net, s.serveClaims)
	accessesCall.Handle(c.Net, s.serveAccesses)
	pageCall.Handle(c.Net, s.servePage)
	return s
}

// Settings returns the newest that this node knows.
func (s *Service) Settings() settings.Caches { return s.learn(s.cfg.Peers.Registry().Caches) }

// Databases returns those that are caches. It takes no lock, since the router asks for every request.
func (s *Service) Databases() (dbs kv.DBSet) {
	for _, c := range s.newest.Load().List {
		dbs.Add(c.DB)
	}
	return dbs
}

// learn takes settings, and returns the newest.
func (s *Service) learn(c settings.Caches) settings.Caches {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.Num > s.newest.Load().Num {
		s.newest.Store(new(c))
	}
	return *s.newest.Load()
}

// Run follows the settings until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for pause := readsEvery; wake.Sleep(ctx, wake.Together(pause)); {
		registry := s.cfg.Peers.Registry()
		newest := s.learn(registry.Caches)
		for _, g := range s.cfg.Replicas() {
			newest = s.learn(g.Caches().Logged()) // A recovered ctrler may know less.
			g.Caches().Connect(s)
			g.Caches().Offer(newest)
			s.passOnReads(ctx, g, &calls)
		}
		if registry.At > 0 && registry.Caches.Num < newest.Num {
			s.restore(ctx, settings.CacheEdit{From: registry.Caches.Num, To: newest})
		}
		pause = recheck
		if len(newest.List) > 0 {
			pause = readsEvery
		}
	}
}

// restore gives a recovered ctrler the settings that it has lost. If the registry was merely
// behind, the ctrler ignores the edit.
func (s *Service) restore(ctx context.Context, edit settings.CacheEdit) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_, _ = s.cfg.Peers.EditCaches(ctx, edit) // or in the next round
}
