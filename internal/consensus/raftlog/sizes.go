package raftlog

import (
	"sort"
	"sync"

	"github.com/hashicorp/raft"
)

// Sizes estimates the bytes in ranges of the log, from one sample every sampleStep bytes.
type Sizes struct {
	mu      sync.Mutex
	samples []sample
	total   int64
	last    uint64
}

type sample struct {
	index uint64 // entries up to here ...
	sum   int64  // ... take so many bytes
}

const sampleStep = 256 << 10

// newSizes assumes that the existing entries are all of one size.
func newSizes(first, last uint64, bytes int64) *Sizes {
	s := &Sizes{last: last}
	if last == 0 {
		return s
	}
	s.total = bytes
	entries := last + 1 - first
	steps := min(entries, uint64(bytes)/sampleStep+1)
	for i := range steps + 1 {
		s.samples = append(s.samples, sample{first - 1 + entries*i/steps, bytes * int64(i) / int64(steps)})
	}
	return s
}

func (s *Sizes) add(logs []*raft.Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range logs {
		if len(s.samples) == 0 {
			s.samples = []sample{{index: l.Index - 1, sum: s.total}}
		}
		s.total += EntrySize(l)
		s.last = l.Index
		if s.total-s.samples[len(s.samples)-1].sum >= sampleStep {
			s.samples = append(s.samples, sample{l.Index, s.total})
		}
	}
}

func (s *Sizes) remove(lo, hi uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if hi >= s.last { // a suffix, or all
		keep := len(s.samples)
		for keep > 0 && s.samples[keep-1].index >= lo {
			keep--
		}
		s.samples = s.samples[:keep]
		s.last = lo - 1
		if keep > 0 {
			s.total = s.samples[keep-1].sum
		}
		return
	}
	drop := 0
	for drop+1 < len(s.samples) && s.samples[drop+1].index <= hi {
		drop++
	}
	s.samples = s.samples[drop:]
}

// Total returns the bytes in the log.
func (s *Sizes) Total() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.samples) == 0 {
		return 0
	}
	return s.total - s.samples[0].sum
}

// Between returns the bytes of the entries in (lo, hi], within one step and one entry.
func (s *Sizes) Between(lo, hi uint64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	upTo := func(index uint64) int64 {
		if i := sort.Search(len(s.samples), func(i int) bool { return s.samples[i].index >= index }); i < len(s.samples) {
			return s.samples[i].sum
		}
		return s.total
	}
	return max(upTo(hi)-upTo(lo), 0)
}

// Trailing returns how many of the newest entries fit both bounds, at least MinTrailing.
func (s *Sizes) Trailing(maxEntries uint64, maxBytes int64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := maxEntries
	if len(s.samples) > 0 && s.total-s.samples[0].sum > maxBytes {
		cut := s.last
		for _, m := range s.samples {
			if s.total-m.sum <= maxBytes {
				cut = m.index
				break
			}
		}
		n = min(n, s.last-cut)
	}
	return max(n, MinTrailing)
}

// MinTrailing entries are always kept: a follower that is a moment late must
// not need a whole snapshot.
const MinTrailing = 64
