package group

import (
	"context"
	"time"

	"shardkv/group/machine"
	"shardkv/group/stats"
	"shardkv/internal/diag"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// Count is what a shard held when it was last walked or sampled: its Keys and Bytes, how many
// keys are Expiring, and their MeanExpiry in ms since the Unix epoch.
type Count stats.Count

// Used splits the count by the databases' numbers, in the proportions of the keys that were seen.
func (n Count) Used() map[int]machine.DBTally { return stats.Count(n).Used() }

// Covers says whether the figures reflect all writes acknowledged before t, to within 20 %.
func (n Count) Covers(t time.Time) bool { return stats.Count(n).Covers(t) }

// Count returns an estimate of what this copy of the shard holds, frozen ones
// included; exact once it has been quiet for a while.
func (g *Group) Count(s shard.ID) Count { return Count(g.counts.Of(s)) }

// Recount updates the leader's outdated counts from samples, frozen shards first.
// It takes about half a second at most; Count.Covers tells which it reached.
// It also counts what earlier leaders pulled, for Progress.
func (g *Group) Recount(ctx context.Context) {
	began := map[shard.ID]migrate.Cursor{}
	for s, p := range g.ownProgress() {
		if p.First.Begun() {
			began[s] = p.First
		}
	}
	g.counts.Recount(ctx, began)
}

// Space says which of the visible keys take the most bytes in this replica, and how many shards it
// serves. It reads the store's index and a bounded sample of the keys.
func (g *Group) Space(ctx context.Context, q diag.SpaceQuery, visible func(key []byte) bool) (_ diag.Space, shards int, err error) {
	rows, p, err := g.view()
	if err != nil {
		return diag.Space{}, 0, err
	}
	defer rows.Close()
	return stats.Space(ctx, p.View, rows, q, visible)
}

// countKeys answers a walk for DBSIZE from the shard's counters if it can. It has a large shard
// start them, or keep them.
func (g *Group) countKeys(ctx context.Context, w Walk) (page Page, err error) {
	rows, p, err := g.view()
	if err != nil {
		return Page{}, err
	}
	if w.Position == 0 && p.View.Accepts(w.Shard) == machine.OK {
		n, ok := p.View.KeyCount(rows, w.Shard, w.DB)
		page = Page{Num: int(n), Done: ok}
	}
	if !page.Done {
		page = walkAt(readerFor(rows, w), p.View, w)
	}
	wanted := p.View.WantsCount(rows, w.Shard, page.Num, g.clock.Stamp(g.replica.Term()))
	err = g.answer(rows.Err())
	if rows.Close(); err == nil && wanted && g.Shortage() == "" {
		_, _ = g.entry(ctx, func(stamp int64) []byte { return machine.EncodeCount(stamp, w.Shard) }) // or the next one walks too
	}
	return page, err
}

// States counts the shards by status.
func (g *Group) States() (n [migrate.Statuses]int) {
	view := g.published.Load().View
	for id := range view.Shards() {
		n[view.Shard(shard.ID(id)).Status]++
	}
	return n
}
