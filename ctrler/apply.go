package ctrler

import (
	"errors"
	"fmt"
	"slices"

	"shardkv/ctrler/placement"
	"shardkv/internal/base/failpoint"
	"shardkv/internal/consensus"
	"shardkv/internal/version"
	"shardkv/store"
)

// errNotApplied is the result of committed entries that this replica could not
// apply: they have happened, their replies are unknown here.
var errNotApplied = errors.New("committed but not applied here")

// Apply applies committed entries in as few store transactions as fit, and shows
// each state only once its rows are committed.
func (a applier) Apply(entries []consensus.Entry) []any {
	r := a.r
	results := make([]any, len(entries))
	for i := range results {
		results[i] = errNotApplied
	}
	if r.halted {
		return results
	}
	state, meta := r.State(), r.store.Meta()
	b, done := r.store.Begin(), 0
	var replies []any
	flush := func() bool {
		failpoint.Hit("ctrler.commit.before")
		if !r.commit(b, meta) {
			return false
		}
		failpoint.Hit("ctrler.commit.after")
		done += copy(results[done:], replies)
		replies = replies[:0]
		r.publish(state)
		return true
	}
	for _, e := range entries {
		if b.Full() {
			if !flush() {
				return results
			}
			b = r.store.Begin()
		}
		next, reply, err := step(state, b, e)
		if err != nil {
			r.halt(b, e.Index, err)
			return results
		}
		state, replies = next, append(replies, reply)
		meta = store.Meta(consensus.Meta(meta).After(e))
	}
	if len(entries) > 0 {
		flush()
	} else {
		b.Discard()
	}
	return results
}

// step applies one entry. What cannot be decoded though its checksum is right is
// a version.ErrUnknown.
func step(s *placement.State, b *store.Batch, e consensus.Entry) (*placement.State, any, error) {
	if e.Kind != consensus.Command {
		return s, nil, nil
	}
	c, err := placement.ReadCommand(slices.Clone(e.Data)) // rows may keep parts of it
	if err != nil {
		return s, nil, version.Unknown("%v", err)
	}
	next, reply := s.Step(b, c)
	return next, reply, nil
}

// commit writes the batch. After a fault the replica has failed, a full disk
// included: one that waited would keep its leadership, and the others can go on.
func (r *Replica) commit(b *store.Batch, m store.Meta) bool {
	if err := b.Commit(m); err != nil {
		r.halt(b, m.Index, err)
		return false
	}
	return true
}

// halt drops the batch and fails the replica. Raft may deliver more entries
// before it is closed; applying them would leave a gap.
func (r *Replica) halt(b *store.Batch, index uint64, err error) {
	b.Discard()
	r.halted = true
	r.fail(fmt.Errorf("applying entry %d: %w", index, err))
}
