package admission

import (
	"time"

	"shardkv/internal/shard"
)

// A forwarded script is one message, whose latency includes its run time and its waits for locks. A gate
// that went by that would tie scripts together for no reason. So they pass one only while their leader is overloaded.

// limitForwardsFor is how long a hand-back counts as a sign of overload.
const limitForwardsFor = 2 * time.Second

// NoteHandBack records that a group's leader has given back a forwarded script after a long wait.
func (c *Controller) NoteHandBack(group shard.GID) {
	c.gate(gateKey{group, Forwards}).handedBackAt.Store(new(time.Now()))
}

// LimitsForwards says whether scripts for a group must pass the gate of the class Forwards.
// That begins with a hand-back, and lasts as long as any of them wait there.
func (c *Controller) LimitsForwards(group shard.GID) bool {
	g := c.gate(gateKey{group, Forwards})
	at := g.handedBackAt.Load()
	return g.queued.Load() > 0 || at != nil && time.Since(*at) < limitForwardsFor
}
