package ctrler

import (
	"cmp"
	"context"
	"slices"

	"shardkv/ctrler/placement"
)

// Stop fails the replica at once, without waiting. Its owner still closes it.
func (r *Replica) Stop(reason error) {
	r.fail(reason)
	r.cancel()
	r.raft.Stop(reason)
}

// PlanRecovery says how the ctrler would go on from this replica, and the log
// index from which entries must be dropped, or 0. It changes nothing.
func (r *Replica) PlanRecovery(ctx context.Context, e placement.Evidence) (plan placement.Rescue, dropFrom uint64, err error) {
	v := r.store.View()
	defer v.Close()
	s, err := placement.Load(v)
	if err = cmp.Or(v.Err(), err); err != nil {
		return plan, 0, err
	}
	var tail []placement.Command
	var indexes []uint64
	var unknown error
	err = r.raft.Commands(ctx, v.Index(), func(index uint64, data []byte) {
		c, err := placement.ReadCommand(slices.Clone(data))
		tail, indexes, unknown = append(tail, c), append(indexes, index), cmp.Or(unknown, err)
	})
	if err = cmp.Or(err, unknown); err != nil {
		return plan, 0, err
	}
	plan, err = s.Rescue(tail, e)
	return plan, append(indexes, 0)[plan.Keep], err
}

// LastTerm returns the term of the replica's last log entry.
func (r *Replica) LastTerm() uint64 { return r.raft.LastTerm() }
