package caches

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/cache"
	"shardkv/internal/shard"
)

const (
	// exchangeWait is how long a leader waits for the claims of others. Later ones serve its next decision.
	exchangeWait = 50 * time.Millisecond
	// silentAfter outlasts an election. A group that is silent for longer leaves its room to the others.
	silentAfter = 3 * time.Second
)

// reports is what this node has last heard from the leader of each group.
type reports struct {
	mu        sync.Mutex
	groups    map[shard.GID]heard
	calls     map[string]*call // the last one to each node
	exchanged time.Time
}

type heard struct {
	groupUse
	at time.Time
}

// call is an exchange with one node.
type call struct {
	began, ended time.Time
	done         chan struct{}
	afterSlow    bool // the one before it outlasted exchangeWait, so nobody waits for this one
}

func (r *reports) add(led map[shard.GID]groupUse) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for gid, g := range led {
		if old := r.groups[gid]; g.Term >= old.Term || time.Since(old.at) > silentAfter {
			r.groups[gid] = heard{g, time.Now()}
		}
	}
}

// except returns the reports that have none of some shards, and no shard twice. After a move the newer report counts.
func (r *reports) except(shards []int) (list []heard) {
	r.mu.Lock()
	newestFirst := slices.SortedFunc(maps.Values(r.groups), func(a, b heard) int { return b.at.Compare(a.at) })
	r.mu.Unlock()
	counted := map[int]bool{}
	count := func(shards []int) {
		for _, s := range shards {
			counted[s] = true
		}
	}
	count(shards)
	for _, g := range newestFirst {
		if !slices.ContainsFunc(g.Shards, func(s int) bool { return counted[s] }) {
			count(g.Shards)
			list = append(list, g)
		}
	}
	return list
}

// Claims implements eviction.Peers.
func (s *Service) Claims(db uint8, own cache.Report) (claims []cache.Claim) {
	for _, g := range s.reports.except(own.Shards) {
		u := cache.Find(g.Caches, db)
		if time.Since(g.at) > silentAfter || g.Num != own.Num || !u.Exact {
			continue
		}
		claim, stated := g.Claims[db]
		if !stated {
			claim = cache.Claim{Bytes: u.Bytes, Floor: u.Allowance}
		}
		claims = append(claims, claim)
	}
	return claims
}

// Exchange implements eviction.Peers.
func (s *Service) Exchange(ctx context.Context, urgent bool) {
	r := &s.reports
	r.mu.Lock()
	recent := time.Since(r.exchanged) < recheck/2
	if !recent {
		r.exchanged = time.Now()
	}
	r.mu.Unlock()
	if recent && !urgent { // All idle caches and groups of a node share one exchange.
		return
	}
	own := s.ownUse(s.Settings())
	s.hear(own.Led)
	var answers []<-chan struct{}
	for gid, node := range s.cfg.Peers.Table().Leaders {
		if gid == 0 || node == s.cfg.Self {
			continue
		}
		if done, slow := s.startExchange(ctx, node, own); !slow {
			answers = append(answers, done)
		}
	}
	deadline := time.Now().Add(exchangeWait)
	for _, done := range answers {
		wake.Await(ctx, done, time.Until(deadline))
	}
}

// startExchange calls a node, unless a call to it is under way.
func (s *Service) startExchange(ctx context.Context, node string, own nodeUse) (ended <-chan struct{}, slow bool) {
	r := &s.reports
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.calls[node]
	if last != nil && last.ended.IsZero() {
		return last.done, last.afterSlow || time.Since(last.began) >= exchangeWait
	}
	next := &call{began: time.Now(), done: make(chan struct{}), afterSlow: last != nil && last.ended.Sub(last.began) >= exchangeWait}
	r.calls[node] = next
	go func() {
		defer close(next.done)
		s.hear(s.askClaims(ctx, node, own).Led)
		r.mu.Lock()
		defer r.mu.Unlock()
		next.ended = time.Now()
	}()
	return next.done, next.afterSlow
}

// askClaims returns the zero value if the node does not answer.
func (s *Service) askClaims(ctx context.Context, node string, own nodeUse) (answer nodeUse) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answer, _ = claimsCall.Ask(ctx, s.cfg.Net, node, own)
	return answer
}

func (s *Service) serveClaims(_ context.Context, _ string, told nodeUse) (nodeUse, error) {
	own := s.ownUse(s.list.Learn(told.Settings))
	s.reports.add(own.Led)
	s.hear(told.Led)
	return own, nil
}

// hear takes reports, and has this node's leaders consider them.
func (s *Service) hear(led map[shard.GID]groupUse) {
	s.reports.add(led)
	for _, g := range s.cfg.Replicas() {
		g.Caches().Recheck()
	}
}

// Used returns the bytes of a cache. A silent group counts as it was last heard.
func (s *Service) Used(ctx context.Context, db uint8) (bytes int64) {
	s.reports.add(s.surveyLeaders(ctx).groups)
	for _, g := range s.reports.except(nil) {
		bytes += cache.Find(g.Caches, db).Bytes
	}
	return bytes
}
