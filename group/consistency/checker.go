package consistency

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
)

const (
	// firstPass is how long a new leader, which has no findings, waits at most.
	firstPass = time.Minute
	// passPause is the least pause between two passes.
	passPause = 500 * time.Millisecond
	// SpanBytes and spanShards bound one comparison, which keeps old rows on disk.
	SpanBytes  = 4 << 20
	spanShards = 256
)

// Span is the same part of each of the shards First to Last.
type Span struct {
	First, Last shard.ID
	Part        machine.Part
}

// Group is a Raft group as its leader sees it.
type Group interface {
	GID() shard.GID
	ServerID() string
	Raft() consensus.Status
	Applied() uint64
	Shards() int
	// ShardBytes estimates a shard's size; SpanBytes if it is unknown.
	ShardBytes(shard.ID) int64
	// Name returns the name of a server's node.
	Name(server string) string
	// Rebuilding reports whether a replica is being rebuilt, or the given one is
	// still a member.
	Rebuilding(quarantined string) bool
	// Advance commits an entry that changes no key.
	Advance(context.Context) error

	Pin(ctx context.Context, server string) (pin string, index uint64, err error)
	Hash(ctx context.Context, server, pin string, index uint64, span Span) (Hashes, error)
	// Quarantine stops a replica, possibly the leader, so that it is rebuilt.
	Quarantine(ctx context.Context, server string, e Evidence) error
}

// Checker compares the replicas during one term. All exported fields are required.
type Checker struct {
	Group    Group
	Every    time.Duration // from the start of one pass to the next
	Throttle *Throttle
	Findings *Findings
	Log      *slog.Logger

	Passed, Missed, Differed func() // see group.Compare

	quarantined string // the last server that this Checker stopped
}

// Run makes passes over all shards until ctx ends.
func (c *Checker) Run(ctx context.Context) {
	defer c.Findings.reset()
	for wait := min(firstPass, c.Every); wake.Sleep(ctx, wait); {
		start := time.Now()
		c.pass(ctx)
		wait = max(passPause, c.Every-time.Since(start))
	}
}

// pass compares everything once, or until it has quarantined a replica.
func (c *Checker) pass(ctx context.Context) {
	c.Findings.begin()
	all := true
	for span := range c.Spans {
		quarantined, complete := c.compare(ctx, span)
		if quarantined || ctx.Err() != nil {
			return
		}
		if !complete {
			c.Missed()
		}
		all = all && complete
	}
	if all {
		c.Findings.end()
		c.Passed()
	}
}

// Spans yields the spans of one pass. It sizes each when its turn comes, because a
// pass may take hours. It starts at a random shard, so that all are compared even
// if no leader lasts a whole pass.
func (c *Checker) Spans(yield func(Span) bool) {
	shards, sizeOf := c.Group.Shards(), c.Group.ShardBytes
	for left, s := shards, rand.IntN(shards); left > 0; {
		size, n := sizeOf(shard.ID(s)), 1
		for ; n < min(left, spanShards, shards-s); n++ {
			next := sizeOf(shard.ID(s + n))
			if size+next > SpanBytes {
				break
			}
			size += next
		}
		parts := min(max(1, int((size+SpanBytes-1)/SpanBytes)), machine.MaxParts)
		for p := range parts {
			if !yield(Span{shard.ID(s), shard.ID(s + n - 1), machine.Part{Num: p, Of: parts}}) {
				return
			}
		}
		left, s = left-n, (s+n)%shards
	}
}

// compare checks one span, and its first differing shard again at a later index: a
// transient fault, or the sweep of a shard that has left, must not cost a replica.
// complete says that every member replied.
func (c *Checker) compare(ctx context.Context, span Span) (quarantined, complete bool) {
	first := c.survey(ctx, span)
	var differing []shard.ID
	for s := span.First; s <= span.Last; s++ {
		if !first.tally(s).Equal {
			differing = append(differing, s)
		}
	}
	if len(differing) == 0 || len(first.replies) < 2 {
		return false, first.complete()
	}
	s := differing[0]
	c.Findings.keep(differing[1:]...)
	c.Log.Warn("replicas differ, and are compared once more", "shard", s, "index", first.index, "hashes", c.hashList(first, s))
	if c.Group.Advance(ctx) != nil {
		return false, false
	}
	second := c.survey(ctx, Span{s, s, span.Part})
	if len(second.replies) < 2 || second.index <= first.index {
		return false, false
	}
	return !second.tally(s).Equal && c.resolve(ctx, s, first, second), first.complete() && second.complete()
}

// resolve quarantines a replica that differed in both surveys, or records why it cannot.
func (c *Checker) resolve(ctx context.Context, s shard.ID, first, second survey) (quarantined bool) {
	c.Findings.keep(s)
	c.Differed()
	server := outlier(first.tally(s), second.tally(s), c.Group.ServerID())
	log := c.Log.With("shard", s, "index", second.index, "hashes", c.hashList(second, s))
	if server == "" {
		log.Error("replicas differ and nobody can say which is right")
		c.Findings.Add(s, c.undecided(second, s))
		return false
	}
	log.Error("replica differs from its peers", "server", server)
	previous := c.quarantined
	if previous == server { // it has not stopped, so it is asked again
		previous = ""
	}
	if c.Group.Rebuilding(previous) {
		c.Findings.Add(s, c.delayed(second, s, server, "its turn comes once the replica that is being rebuilt now is through"))
		return false
	}
	evidence := Evidence{second.term, [2]Mismatch{first.mismatch(server, s), second.mismatch(server, s)}}
	if err := c.Group.Quarantine(ctx, server, evidence); err != nil {
		why := fmt.Sprintf("it does not stop (%v); the next comparison asks it again: if this stays, stop its node, delete groups/%d in its data directory and start it",
			err, c.Group.GID())
		log.Error("replica differs and does not stop", "server", server, "reason", why)
		c.Findings.Add(s, c.delayed(second, s, server, why))
		return false
	}
	c.Findings.remove(s)
	c.quarantined = server
	return true
}
