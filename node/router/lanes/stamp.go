package lanes

import (
	"slices"
	"sync"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

const (
	// noStamp is too old for any group, because log time is never negative. A batch that
	// carries it is never executed, so it can be stamped anew even after an attempt in doubt.
	// The refusal tells the log time.
	noStamp = -shard.LaneTTL - 1

	// maxStampAge leaves the retries of a batch half of LaneTTL before its stamp expires.
	maxStampAge = shard.LaneTTL / 2 * time.Millisecond
)

// logClock is what this node knows of a group's log time.
type logClock struct {
	mu      sync.Mutex
	latest  int64 // ms
	heardAt time.Time
}

// observe takes the log time from replies. It skips refusals that may not have passed
// through the log, since an idle group's log time stands still.
func (c *logClock) observe(replies []machine.BatchReply) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, reply := range replies {
		if wasLogged(reply) {
			c.latest = max(c.latest, reply.Clock)
			c.heardAt = now
		}
	}
}

func wasLogged(reply machine.BatchReply) bool {
	if reply.Code != machine.OK {
		return reply.Code == machine.Expired
	}
	return slices.ContainsFunc(reply.Replies, func(p kv.Reply) bool { return p.Code() != kv.NoSpace })
}

// stamp returns the stamp for a new batch.
func (c *logClock) stamp() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.heardAt) > maxStampAge {
		return noStamp
	}
	return c.latest
}
