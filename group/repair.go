package group

import (
	"context"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/migrate"
)

// Repair takes a step of a repair and returns what the group holds then, which also
// shows whether the step was refused. Leader only.
func (g *Group) Repair(ctx context.Context, o migrate.Order) (_ migrate.Inventory, err error) {
	if !g.replica.Status().Ready {
		return migrate.Inventory{}, consensus.ErrNotLeader
	}
	if o.Kind != migrate.Inspect {
		_, err = g.entry(ctx, func(stamp int64) []byte { return machine.EncodeRepair(stamp, o) })
	}
	return g.published.Load().view.Inventory(), g.answer(err)
}
