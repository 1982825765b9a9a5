package coordinator

import (
	"slices"
	"sync/atomic"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

// maxIdleKeys bounds txn.Plan.Idle, since a retry asks for each.
const maxIdleKeys = 4

// changingKeys tells, by a key's hash, whether the last idempotent command on it wrote something.
type changingKeys [4096]atomic.Bool

func (c *changingKeys) of(key kv.Key) *atomic.Bool {
	return &c[kv.Hash48([]byte(key.Name))%uint64(len(c))]
}

// idleOf returns the txn.Plan.Idle of some jobs.
func (c *changingKeys) idleOf(jobs []*job) (idle []kv.Key) {
	for _, j := range jobs {
		for _, key := range j.idempotent {
			if len(idle) < maxIdleKeys && !c.of(key).Load() && !slices.Contains(idle, key) {
				idle = append(idle, key)
			}
		}
	}
	return idle
}

// noteChanges learns from an attempt which keys are idle.
func (b *batch) noteChanges(a *txn.Attempt) {
	for _, j := range b.jobs {
		for _, key := range j.idempotent {
			if used, written := a.Changed(key); used {
				b.c.changing.of(key).Store(written)
			}
		}
	}
	b.plan.Idle = slices.DeleteFunc(b.plan.Idle, func(key kv.Key) bool {
		_, written := a.Changed(key)
		return written
	})
}
