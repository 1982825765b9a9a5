package ctrler

import (
	"context"

	"shardkv/ctrler/permit"
)

// Permits returns the nodes that may stop, linearizably. Leader only.
func (r *Replica) Permits(ctx context.Context) (permit.Table, error) {
	err := r.barrier(ctx)
	return r.State().Permits(), err
}

// StorePermits replaces the permits, and is refused if others came first. Leader only; errors as for Join.
func (r *Replica) StorePermits(ctx context.Context, t permit.Table) error {
	if err := r.barrier(ctx); err != nil {
		return err
	}
	if err := r.State().Check(t); err != nil { // It must not reach a log below version 8.
		return err
	}
	_, err := r.propose(ctx, t)
	return err
}
