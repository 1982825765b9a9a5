package caches

import (
	"context"
	"sync"

	"shardkv/group"
	"shardkv/internal/cache"
	"shardkv/internal/shard"
	"shardkv/node/peers/peercall"
)

// replicaReads is the reads of one replica, for the others of its group.
type replicaReads struct {
	GID      shard.GID
	Accesses []byte
}

// passOnReads starts the calls that send a replica's latest reads.
func (s *Service) passOnReads(ctx context.Context, g *group.Group, calls *sync.WaitGroup) {
	if accesses := g.Caches().TakeAccesses(); len(accesses) > 0 {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			accessesCall.AskAll(ctx, s.cfg.Net, s.Holders(g.GID(), false), replicaReads{g.GID(), accesses})
		})
	}
}

func (s *Service) serveAccesses(_ context.Context, _ string, reads replicaReads) (peercall.None, error) {
	for _, g := range s.cfg.Replicas() {
		if g.GID() == reads.GID {
			g.Caches().AddAccesses(reads.Accesses)
		}
	}
	return peercall.None{}, nil
}

// Holders implements eviction.Peers.
func (s *Service) Holders(gid shard.GID, withSelf bool) (nodes []string) {
	for _, held := range s.cfg.Peers.Table().Holders[gid] {
		if gid != 0 && (withSelf || held.Node != s.cfg.Self) {
			nodes = append(nodes, held.Node)
		}
	}
	return nodes
}

// Page implements eviction.Peers.
func (s *Service) Page(ctx context.Context, node string, c cache.Cursor) (cache.Page, error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	return pageCall.Ask(ctx, s.cfg.Net, node, c)
}

func (s *Service) servePage(_ context.Context, _ string, c cache.Cursor) (cache.Page, error) {
	for _, g := range s.cfg.Replicas() {
		if g.GID() == c.GID {
			return g.Caches().Page(c), nil
		}
	}
	return cache.Page{}, nil
}
