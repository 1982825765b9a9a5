package changefeed

import (
	"context"
	"maps"
	"slices"
	"sync"

	"shardkv/internal/base/wake"
	"shardkv/internal/changes"
	"shardkv/internal/shard"
)

// session is the polling of all groups, from the first selection until none is left.
// Feed.mu guards it.
type session struct {
	feed    *Feed
	ctx     context.Context
	cancel  context.CancelFunc
	running *sync.WaitGroup
	merger  *changes.Merger
	pollers map[shard.GID]*poller
}

func newSession(ctx context.Context, f *Feed, running *sync.WaitGroup) *session {
	s := &session{feed: f, running: running, pollers: map[shard.GID]*poller{}}
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.merger = changes.NewMerger(f.config.Shards, s.routed())
	return s
}

// routed returns the groups that may serve shards, as far as the routing table knows.
func (s *session) routed() []shard.GID {
	routes := s.feed.config.Routes
	return slices.AppendSeq(slices.Clone(routes.Donors()), maps.Keys(routes.Config().Groups))
}

// followRoutes starts and stops pollers, and turns them to new leaders.
func (s *session) followRoutes() {
	gids := s.merger.Needed(s.routed())
	for gid, p := range s.pollers {
		if !slices.Contains(gids, gid) {
			p.stop()
			delete(s.pollers, gid)
		} else if node, _ := s.feed.config.Routes.Leader(gid); node != p.node {
			p.interrupt()
		}
	}
	for _, gid := range gids {
		if s.pollers[gid] == nil {
			s.pollers[gid] = newPoller(s, gid)
			s.running.Go(s.pollers[gid].run)
		}
	}
}

// interrupt ends the polls that wait for records of an earlier filter.
func (s *session) interrupt() {
	for _, p := range s.pollers {
		p.interrupt()
	}
}

func (s *session) inForce() bool {
	for _, p := range s.pollers {
		if p.revision != s.feed.revision {
			return false
		}
	}
	return true
}

// pass hands on what the merger has put out. A shard stops being covered before its gap is
// reported, so that nothing read in between is trusted.
func (s *session) pass(out changes.Output) {
	f := s.feed
	if out.Moved {
		covers := s.merger.Covers()
		f.covers.Store(&covers)
		wake.Poke(f.selected)
		f.progress.Wake()
	}
	f.deliver(out)
}
