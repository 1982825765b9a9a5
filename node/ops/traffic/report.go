package traffic

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"shardkv/internal/shard"
)

const (
	// reportedKeys of the largest size still fit one message between nodes.
	reportedKeys = 128
	// minSamples keeps cold keys that were sampled by chance out of reports.
	minSamples = 5
)

// report is what one node says of its clients, in rates per second. It travels
// as gob, so fields may be added.
type report struct {
	Keys    []keyRates // hottest first
	Shards  []shardCounts
	History []second // newest first

	node string // its name, set by the receiver
}

type keyRates struct {
	Key    key
	Rates  counts
	Spread bool
}

func hottestFirst(a, b keyRates) int {
	return cmp.Or(cmp.Compare(b.Rates.sum(), a.Rates.sum()), cmp.Compare(a.Key.Name, b.Key.Name), cmp.Compare(a.Key.DB, b.Key.DB))
}

func (t *Tracker) report(now time.Time, history bool) report {
	t.mu.Lock()
	seconds := max(now.Sub(t.intervals[window-1].start).Seconds(), 1)
	r := report{Keys: t.keyRates(seconds), Shards: t.shardRates(seconds)}
	if history {
		r.History = slices.Clone(t.history)
	}
	t.mu.Unlock()
	slices.SortFunc(r.Keys, hottestFirst)
	r.Keys = r.Keys[:min(len(r.Keys), reportedKeys)]
	for i, k := range r.Keys {
		r.Keys[i].Spread = slices.Contains(*t.hot.Load(), k.Key)
	}
	return r
}

// keyRates returns the keys whose rates can be trusted. t.mu is held.
func (t *Tracker) keyRates(seconds float64) (list []keyRates) {
	merged := maps.Clone(t.intervals[0].keys)
	for _, v := range t.intervals[1:] {
		for h, s := range v.keys {
			m := merged[h]
			m.counts, m.samples = m.plus(s.counts), m.samples+s.samples
			if s.named {
				m.name, m.named = s.name, true
			}
			merged[h] = m
		}
	}
	for h, s := range merged {
		if s.named && s.samples >= minSamples {
			list = append(list, keyRates{Key: key{h.shard, h.db, string(s.name)}, Rates: s.per(seconds)})
		}
	}
	return list
}

// shardRates returns the shards that had traffic. t.mu is held.
func (t *Tracker) shardRates(seconds float64) (list []shardCounts) {
	closed := make([]counts, len(t.shards))
	for _, v := range t.intervals {
		for _, s := range v.shards {
			closed[s.Shard] = closed[s.Shard].plus(s.Counts)
		}
	}
	for id, c := range closed {
		open := &t.shards[id]
		if c = c.plus(counts{float64(open.reads.Load()), float64(open.writes.Load())}); c.sum() > 0 {
			list = append(list, shardCounts{shard.ID(id), c.per(seconds)})
		}
	}
	return list
}
