package txn

import (
	"slices"

	"shardkv/internal/kv"
)

// A job queue adds its name to a set with every job, which changes nothing. An attempt that reserved
// the set would refuse all other pushes. Those would reserve it in turn, and it would never be free again.

// reserveIdleAfter is the number of failures after which an attempt reserves its Plan.Idle too.
const reserveIdleAfter = 6

func (a *Attempt) idleKeys() []kv.Key {
	if a.plan.Conflicts+a.plan.Refusals >= reserveIdleAfter {
		return nil
	}
	return a.plan.Idle
}

func (a *Attempt) isIdle(k *key) bool { return slices.Contains(a.idleKeys(), k.op.Key) }

// awaitIdleKeys lets a retry wait for those who do change its idle keys.
func (a *Attempt) awaitIdleKeys() {
	if a.plan.Lease == 0 {
		return
	}
	for _, name := range a.idleKeys() {
		a.query([]Query{{Kind: LogTime, Ops: []Op{{Key: name}}, Owner: a.owner, Queue: true}})
	}
}

// Ops yields, after Commit or Validate, what the bodies have seen of each key and done to it.
func (a *Attempt) Ops(yield func(*Op) bool) {
	for _, k := range a.used {
		if !yield(&k.op) {
			return
		}
	}
}
