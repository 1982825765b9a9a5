package commits

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"shardkv/ctrler/planner/affinity"
	"shardkv/internal/shard"
)

var shards = shard.Map{Shards: 256}

func record(s *Sampler, keys ...string) {
	if c := s.Begin(shards); c != nil {
		for _, key := range keys {
			c.Add([]byte(key))
		}
		c.End()
	}
}

// steadyLinks returns what the ctrler's leader knows after six rounds of ten seconds.
func steadyLinks(perRound int, keys func(i int) []string) (links []affinity.Link) {
	var s Sampler
	s.Report(time.Unix(0, 0))
	for round := range 6 {
		for i := range perRound {
			record(&s, keys(round*perRound+i)...)
		}
		links = affinity.Merge(links, s.Report(time.Unix(int64(10*round+10), 0)))
	}
	return slices.DeleteFunc(links, func(l affinity.Link) bool { return !l.Steady() })
}

func randomKeys(n, among int) (keys []string) {
	for range n {
		keys = append(keys, fmt.Sprint("key:", rand.IntN(among)))
	}
	return keys
}

func TestOnlyKeysThatKeepMeetingAreLinked(t *testing.T) {
	var queues []string
	for i := range 24 {
		queues = append(queues, fmt.Sprint("queue:", i))
	}
	for name, load := range map[string]struct {
		keys   func(i int) []string
		linked []string
	}{
		"ten random keys":    {keys: func(int) []string { return randomKeys(10, 1e6) }},
		"400 accounts":       {keys: func(int) []string { return randomKeys(2, 400) }},
		"20 accounts":        {keys: func(int) []string { return randomKeys(2, 20) }},
		"ten of 400 keys":    {keys: func(int) []string { return randomKeys(10, 400) }},
		"one shard":          {keys: func(int) []string { return []string{"{a}1", "{a}2"} }},
		"a hub":              {func(i int) []string { return []string{"queues", queues[i%24]} }, append(queues, "queues")},
		"a key for each job": {func(i int) []string { return []string{fmt.Sprint("job:", i/7), "wait", "active"} }, []string{"wait", "active"}},
		"a pair among random keys": {func(i int) []string {
			if i%25 == 0 {
				return []string{"a", "b"}
			}
			return randomKeys(10, 1e6)
		}, []string{"a", "b"}},
	} {
		want := map[shard.ID]bool{}
		for _, key := range load.linked {
			want[shards.Of([]byte(key))] = true
		}
		for _, perRound := range []int{200, 3 * sampleSize} {
			got := map[shard.ID]bool{}
			for _, l := range steadyLinks(perRound, load.keys) {
				got[l.A] = true
				got[l.B] = true
			}
			if !maps.Equal(got, want) {
				t.Errorf("%s, %d commits a round: linked %v, want %v", name, perRound, got, want)
			}
		}
	}
}

func TestRatesCountTheCommitsThatWereNotSampled(t *testing.T) {
	links := steadyLinks(50_000, func(int) []string { return []string{"a", "b", "a"} })
	if len(links) != 1 || links[0].Rate < 4500 || links[0].Rate > 5000 {
		t.Errorf("the links of 5,000 commits a second are %v", links)
	}
}

func TestSamplingIsBounded(t *testing.T) {
	var s Sampler
	if s.Begin(shards) != nil {
		t.Error("a commit is sampled although nobody asks for reports")
	}
	s.Report(time.Now())
	record(&s, randomKeys(1000, 1e6)...)
	if n := len(s.open.Load().commits[0]); n > 0 {
		t.Errorf("%d keys of a commit are kept", n)
	}
	if n := testing.AllocsPerRun(100_000, func() { record(&s, "a", "b") }); n > 0 {
		t.Errorf("a commit takes %v allocations", n)
	}
}
