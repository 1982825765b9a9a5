// Package affinity finds the shards that often commit together, from samples of the nodes' commits.
//
// It compares keys and not shards. Random keys meet in every pair of shards, and would hide the few
// keys that always meet. The package is pure, and does not know which group has a shard.
package affinity

import (
	"cmp"
	"maps"
	"slices"

	"shardkv/internal/shard"
)

const (
	// MaxLinks bounds a node's report, and what the ctrler's leader keeps of all reports.
	MaxLinks = 2048

	// A key or a pair of keys is frequent if it is in minSamples commits of a sample, and in minSupport of them.
	minSamples = 4
	minSupport = 0.005
	// minConfidence is the part of the rarer key's commits that must have the other key too. Going by
	// the rarer key lets one key be linked with many, as a list of queues is with each queue.
	minConfidence = 0.4

	steadyRounds = 3
	maxRounds    = 6
)

// Key stands for a key. Its hash has a meaning only at one node.
type Key struct {
	Shard shard.ID
	Hash  uint32
}

// Sample is a uniform sample of one node's commits in one round.
type Sample struct {
	Commits [][]Key // each without duplicates
	Rate    float64 // of all commits, per second
}

// Pair is two shards, the lower one first.
type Pair struct{ A, B shard.ID }

// Link says how often two shards commit together.
type Link struct {
	Pair
	Rate   float64 // commits per second
	Rounds int     `json:",omitzero"` // rises with each round that reports the link, and falls with each other
}

// Steady says whether a link has lasted longer than a burst.
func (l Link) Steady() bool { return l.Rounds >= steadyRounds }

// Finder turns one node's samples into its reports.
type Finder struct {
	frequent map[Key]int // in the last sample, with the number of their commits
}

// Links returns the report for the next sample. A key must have been frequent in the sample before
// too, which the key of a single job is not.
func (f *Finder) Links(s Sample) []Link {
	least := max(minSamples, int(minSupport*float64(len(s.Commits))))
	before := f.frequent
	f.frequent = frequentKeys(s.Commits, least)
	pairs := countPairs(s.Commits, func(k Key) bool { return before[k] > 0 && f.frequent[k] > 0 })
	commits := map[Pair]int{}
	for keys, n := range pairs {
		rarer := min(f.frequent[keys[0]], f.frequent[keys[1]])
		if n >= least && float64(n) >= minConfidence*float64(rarer) {
			p := Pair{keys[0].Shard, keys[1].Shard}
			commits[p] = max(commits[p], n) // Several pairs of keys may stem from the same commits.
		}
	}
	var links []Link
	for p, n := range commits {
		links = append(links, Link{Pair: p, Rate: s.Rate * float64(n) / float64(len(s.Commits))})
	}
	return Strongest(links)
}

func frequentKeys(commits [][]Key, least int) map[Key]int {
	counts := map[Key]int{}
	for _, keys := range commits {
		for _, k := range keys {
			counts[k]++
		}
	}
	frequent := map[Key]int{} // A map keeps its size after deletions.
	for k, n := range counts {
		if n >= least {
			frequent[k] = n
		}
	}
	return frequent
}

// countPairs counts the commits of each two wanted keys that lie in different shards.
func countPairs(commits [][]Key, wanted func(Key) bool) map[[2]Key]int {
	pairs := map[[2]Key]int{}
	var keys []Key
	for _, all := range commits {
		keys = append(keys[:0], all...)
		keys = slices.DeleteFunc(keys, func(k Key) bool { return !wanted(k) })
		for _, a := range keys {
			for _, b := range keys {
				if a.Shard < b.Shard {
					pairs[[2]Key{a, b}]++
				}
			}
		}
	}
	return pairs
}

// Merge adds the links that all nodes have reported in one round to those of the earlier rounds.
// Rates are moving averages, so a lost report changes little.
func Merge(earlier, reported []Link) []Link {
	links := map[Pair]Link{}
	rounds := map[Pair]int{}
	for _, l := range earlier {
		rounds[l.Pair] = l.Rounds
		if l.Rounds > 1 {
			links[l.Pair] = Link{l.Pair, l.Rate / 2, l.Rounds - 1}
		}
	}
	for _, l := range reported {
		links[l.Pair] = Link{l.Pair, links[l.Pair].Rate + l.Rate/2, min(rounds[l.Pair]+1, maxRounds)}
	}
	return Strongest(slices.Collect(maps.Values(links)))
}

// Strongest sorts links by falling rate, and returns the first MaxLinks.
func Strongest(links []Link) []Link {
	slices.SortFunc(links, func(x, y Link) int {
		return cmp.Or(cmp.Compare(y.Rate, x.Rate), cmp.Compare(x.A, y.A), cmp.Compare(x.B, y.B))
	})
	return links[:min(len(links), MaxLinks)]
}
