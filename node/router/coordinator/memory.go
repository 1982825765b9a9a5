package coordinator

import (
	"context"
	"errors"

	"shardkv/node/local/budget"
)

// memory is the txn.Memory of an attempt. The attempt and all its bodies draw from one
// lease, that of its first job, because none of them can finish without the others.
type memory struct {
	ctx    context.Context
	lease  *budget.Lease
	shared bool  // by several jobs
	taken  int64 // by the attempt itself
}

func (m *memory) TryTake(bytes int) bool {
	ok := m.lease.TryGrow(int64(bytes))
	if ok {
		m.taken += int64(bytes)
	}
	return ok
}

// Take waits only briefly for a batch. Its jobs then go on alone, so that a large one does
// not hold up small ones.
func (m *memory) Take(bytes int) error {
	if m.TryTake(bytes) {
		return nil
	}
	ctx := m.ctx
	if m.shared {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, interruptAfter)
		defer cancel()
	}
	err := m.lease.Grow(ctx, int64(bytes))
	if err == nil {
		m.taken += int64(bytes)
	}
	return err
}

func (m *memory) Transfer(bytes int) { m.taken -= int64(bytes) }

// impatient says whether a body was refused memory that it might get if it ran alone.
func (m *memory) impatient(err error) bool {
	_, refused := errors.AsType[budget.Refusal](err)
	return refused && m.shared
}

// kept returns the bytes of the lease that outlast the attempt.
func (m *memory) kept() int64 {
	if m.lease == nil {
		return 0
	}
	return m.lease.Held() - m.taken
}

// handOver leaves a job the memory of its result, or gives it back if there is none.
func (m *memory) handOver(j *job, committed bool) {
	if committed && j.state == finished && j.result.Err == nil {
		m.lease.Move(budget.From(j.ctx), j.kept)
	} else {
		m.lease.Shrink(j.kept)
	}
	j.kept = 0
}
