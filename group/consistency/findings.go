package consistency

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"shardkv/internal/shard"
)

// maxFindings bounds the lines reported for replicas that differ everywhere.
const maxFindings = 4

// Findings are the unresolved differences that a leader knows of, one line a shard.
type Findings struct {
	mu    sync.Mutex
	lines map[shard.ID]string
	open  map[shard.ID]bool // shards that differed in the current pass
}

func (f *Findings) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.lines)
}

// begin starts a pass.
func (f *Findings) begin() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open = map[shard.ID]bool{}
}

// Add sets the line of a shard.
func (f *Findings) Add(s shard.ID, line string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lines == nil {
		f.lines = map[shard.ID]string{}
	}
	f.lines[s] = line
}

// keep lets the lines of shards outlast the current pass.
func (f *Findings) keep(shards ...shard.ID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range shards {
		f.open[s] = true
	}
}

func (f *Findings) remove(s shard.ID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.lines, s)
}

// end follows a pass in which every replica replied, and drops what was equal in it.
func (f *Findings) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.lines, func(s shard.ID, _ string) bool { return !f.open[s] })
}

// Lines returns the first findings, by shard.
func (f *Findings) Lines() (lines []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range slices.Sorted(maps.Keys(f.lines)) {
		lines = append(lines, f.lines[s])
	}
	return lines[:min(len(lines), maxFindings)]
}

// undecided describes a difference without a majority.
func (c *Checker) undecided(v survey, s shard.ID) string {
	line := fmt.Sprintf("replicas of group %d differ at index %d in shard %d (%s) and no majority of its voters is alike, so none is rebuilt",
		c.Group.GID(), v.index, s, strings.Join(c.hashList(v, s), ", "))
	voters := 0
	for _, r := range v.replies {
		if r.voter {
			voters++
		}
	}
	if voters < v.voters {
		line += ": start its other voters, a majority decides"
	}
	return line
}

// delayed describes a diverged replica that is not rebuilt yet.
func (c *Checker) delayed(v survey, s shard.ID, server, why string) string {
	return fmt.Sprintf("replica of group %d on %s differs from its peers at index %d in shard %d: %s",
		c.Group.GID(), c.Group.Name(server), v.index, s, why)
}

// hashList lists each node with its hash.
func (c *Checker) hashList(v survey, s shard.ID) (list []string) {
	for _, r := range v.replies {
		list = append(list, fmt.Sprintf("%s: %.12s", c.Group.Name(r.server), cmp.Or(r.hashes[s], "nothing")))
	}
	return list
}
