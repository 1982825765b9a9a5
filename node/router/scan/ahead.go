package scan

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/node/router/walkscope"
)

// walkAhead asks for up to w.Shards shards, as far as the group of the first serves them. It returns
// group.Page.Runs, without the keys that the walk skips.
func (s *Scanner) walkAhead(ctx context.Context, w group.Walk) ([]group.Page, error) {
	w.Shards = min(w.Shards, s.shards-int(w.Shard))
	p, err := s.walk(ctx, w)
	runs := p.Runs
	if len(runs) == 0 {
		p.First, p.Last = w.Shard, w.Shard
		runs = []group.Page{p}
	}
	return runs, err
}

// progress is how far a walk of all shards has come in each.
type progress struct {
	mu     sync.Mutex
	shards []shardProgress
}

type shardProgress struct {
	next uint64
	done bool
}

// merge notes runs and joins them into one page. It drops those that repeat a shard, which two
// groups may have served in turn.
func (p *progress) merge(runs []group.Page) (all group.Page) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, run := range runs {
		covered := p.shards[run.First : run.Last+1]
		if slices.ContainsFunc(covered, func(s shardProgress) bool { return s != shardProgress{} }) {
			continue
		}
		for i := range covered {
			covered[i].done = true
		}
		p.shards[run.Last] = shardProgress{run.Next, run.Done}
		all.Keys = append(all.Keys, run.Keys...)
		all.Num += run.Num
	}
	return all
}

// survey asks each group once for all its shards, which covers the whole of a small database.
func (s *Scanner) survey(ctx context.Context, within walkscope.Shards, w group.Walk, fn func(group.Page) error) ([]shardProgress, error) {
	p := progress{shards: make([]shardProgress, s.shards)}
	for id := range shard.ID(s.shards) {
		p.shards[id].done = !within.Has(id)
	}
	ask := func(ctx context.Context, id shard.ID) error {
		w := w
		w.Shard = id
		w.Shards = s.shards
		runs, err := s.walkAhead(ctx, w)
		if err != nil {
			return err
		}
		return deliver(ctx, p.merge(runs), fn)
	}
	// RANDOMKEY picks from the first page, which must not always be that of the nearest group.
	firsts := s.firstShards(within)
	if len(firsts) == 0 {
		return p.shards, nil
	}
	i := rand.N(len(firsts))
	if err := ask(ctx, firsts[i]); err != nil {
		return nil, err
	}
	return p.shards, inParallel(ctx, slices.Delete(firsts, i, i+1), ask)
}

// firstShards returns the lowest shard of each group, within a scope.
func (s *Scanner) firstShards(within walkscope.Shards) (firsts []shard.ID) {
	seen := map[shard.GID]bool{}
	for id := range shard.ID(s.shards) {
		if gid := s.dispatcher.Serving(id); within.Has(id) && !seen[gid] {
			seen[gid] = true
			firsts = append(firsts, id)
		}
	}
	return firsts
}
