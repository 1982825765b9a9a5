package caches

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/cache"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
)

// infoTimeout is short, since some clients send INFO on every new connection.
const infoTimeout = 250 * time.Millisecond

// nodeUse is a node's answer to a useCall.
type nodeUse struct {
	Settings     settings.Caches
	Led          map[shard.GID]groupUse
	Hits, Misses map[uint8]int64 // by database
}

type groupUse struct {
	Term uint64
	cache.Report
}

func (s *Service) serveUse(_ context.Context, _ string, told settings.Caches) (nodeUse, error) {
	return s.ownUse(s.list.Offer(told)), nil
}

func (s *Service) ownUse(caches settings.Caches) nodeUse {
	use := nodeUse{caches, map[shard.GID]groupUse{}, map[uint8]int64{}, map[uint8]int64{}}
	for _, g := range s.cfg.Replicas() {
		if raft := g.Raft(); raft.Ready {
			use.Led[g.GID()] = groupUse{raft.Term, g.Caches().Report()}
		}
	}
	for _, c := range caches.List {
		use.Hits[c.DB] = s.cfg.Counters.DBs[c.DB].Hits.Load()
		use.Misses[c.DB] = s.cfg.Counters.DBs[c.DB].Misses.Load()
	}
	return use
}

// survey has the answers of some nodes.
type survey struct {
	nodes  map[string]nodeUse
	groups map[shard.GID]groupUse // as the newest leader of each has it
}

func (s *Service) everyone() []string { return append(s.cfg.Peers.Table().LiveNodes(), s.cfg.Self) }

func (s *Service) survey(ctx context.Context, nodes []string) survey {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	nodes = slices.Compact(slices.Sorted(slices.Values(nodes)))
	v := survey{useCall.AskAll(ctx, s.cfg.Net, nodes, s.Settings()), map[shard.GID]groupUse{}}
	for _, node := range v.nodes {
		s.list.Learn(node.Settings)
		for gid, g := range node.Led {
			if g.Term >= v.groups[gid].Term {
				v.groups[gid] = g
			}
		}
	}
	return v
}

// surveyLeaders is the survey for INFO.
func (s *Service) surveyLeaders(ctx context.Context) survey {
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	return s.survey(ctx, slices.Collect(maps.Values(s.cfg.Peers.Table().Leaders)))
}

// List returns the caches with their figures.
func (s *Service) List(ctx context.Context) []adminapi.Cache {
	return s.sum(s.survey(ctx, s.everyone()))
}

func (s *Service) sum(v survey) (caches []adminapi.Cache) {
	silent := 0
	for id := range s.cfg.Peers.Table().Nodes {
		if _, answered := v.nodes[id]; !answered {
			silent++
		}
	}
	for _, setting := range s.Settings().List {
		c := adminapi.Cache{DB: kv.DBNumber(setting.DB), Size: setting.Size, Volatile: setting.Volatile, SilentNodes: silent}
		for _, node := range v.nodes {
			c.Hits += node.Hits[setting.DB]
			c.Misses += node.Misses[setting.DB]
		}
		measured := 0
		for _, g := range v.groups {
			u := cache.Find(g.Caches, setting.DB)
			c.Used += u.Bytes
			c.Evicted += u.Evicted
			if u.Exact {
				measured += len(g.Shards)
			}
		}
		c.Incomplete = measured != len(s.cfg.Peers.Config().Owners)
		caches = append(caches, c)
	}
	return caches
}

// Report returns the caches and their warnings for status. Without caches it asks nobody.
func (s *Service) Report(ctx context.Context) (caches []adminapi.Cache, warnings []string) {
	if len(s.Settings().List) == 0 {
		return nil, nil
	}
	v := s.survey(ctx, s.everyone())
	var stuck kv.DBSet
	for _, g := range v.groups {
		stuck = stuck.Union(kv.DBSetOf(g.Stuck...))
	}
	caches = s.sum(v)
	for _, c := range caches {
		if !stuck.Has(kv.DBOf(c.DB)) {
			continue
		}
		why := "transactions hold its keys: raise its size"
		if c.Volatile {
			why = "its keys have no expiry: give them one, or raise its size"
		}
		warnings = append(warnings, fmt.Sprintf("the cache in database %d outgrows its size, and little or nothing can be evicted, since %s with `shardkv cache resize %[1]d`", c.DB, why))
	}
	return caches, warnings
}

// Evicted returns the keys that the cluster has ever evicted. It does not fall while a leader is silent.
func (s *Service) Evicted(ctx context.Context) int64 {
	if s.Settings().Num == 0 {
		return 0
	}
	var total int64
	shards := 0
	for _, g := range s.surveyLeaders(ctx).groups {
		total += g.Evicted
		shards += len(g.Shards)
	}
	countedTwice := shards > len(s.cfg.Peers.Config().Owners) // A shard has moved between two answers.
	s.mu.Lock()
	defer s.mu.Unlock()
	if !countedTwice {
		s.evicted = max(s.evicted, total)
	}
	return s.evicted
}
