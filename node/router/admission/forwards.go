package admission

import (
	"time"

	"shardkv/internal/shard"
)

// A forwarded transaction is one message, whose latency includes its run time and its waits for locks. A gate that
// went by that would tie transactions together for no reason. So they pass one only once their leader has said that it is overloaded.

// limitForwardsFor is how long a hand-back counts as a sign of overload.
const limitForwardsFor = 2 * time.Second

// Overloaded says whether this node's writes to a group have lately had their limit lowered.
// Requests also wait for a group that is only slow, until its limit has grown.
func (c *Controller) Overloaded(group shard.GID) bool {
	g := c.gate(gateKey{group, Writes})
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.tuner.overloaded > 0
}

// NoteHandBack records that a forwarded transaction has had no turn at its leader. As in NoteDelay, the
// wait there counts as a whole timeout.
func (c *Controller) NoteHandBack(group shard.GID) {
	g := c.gate(gateKey{group, Forwards})
	g.handedBackAt.Store(new(time.Now()))
	g.meter.begin().end(c.timeout)
}

// LimitsForwards says whether transactions that are forwarded to a group must pass the gate of the class
// Forwards. They must for a while after each hand-back, and for as long as any of them waits at that gate.
func (c *Controller) LimitsForwards(group shard.GID) bool {
	g := c.gate(gateKey{group, Forwards})
	at := g.handedBackAt.Load()
	return g.queued.Load() > 0 || at != nil && time.Since(*at) < limitForwardsFor
}
