package contention

import "shardkv/internal/kv"

const (
	// A refused commit adds collisionWeight to the score, and any other subtracts one. So the score
	// rises while more than one commit in nine is refused.
	collisionWeight = 8
	collidingScore  = 3 * collisionWeight
	// collidingFor is how long pipelines queue before they try side by side again.
	collidingFor = 5000
)

// Collisions learns whether the commits of pipelines often meet each other's locks. Those have so
// many keys that they can collide although no single key is contended.
//
// The commits that add to a cache are judged apart, since they keep their locks while they wait for eviction.
type Collisions struct {
	byCaches table[kv.DBSet, collisions]
}

type collisions struct {
	score int
	since int64 // when the score was last too high
}

// Note records whether a commit that has not queued was refused for a lock.
func (c *Collisions) Note(caches kv.DBSet, refused bool, now int64) {
	state := c.byCaches.entries[caches]
	if refused {
		state.score += collisionWeight
	} else {
		state.score = max(state.score-1, 0)
	}
	if state.score >= collidingScore {
		state.score = collidingScore - collisionWeight // One more refusal shows that nothing has changed.
		state.since = now
	}
	c.byCaches.set(caches, state)
}

// Frequent says whether pipelines should queue for their commits.
func (c *Collisions) Frequent(caches kv.DBSet, now int64) bool {
	age := now - c.byCaches.entries[caches].since
	return age >= 0 && age < collidingFor
}
