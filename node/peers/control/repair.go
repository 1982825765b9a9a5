package control

import (
	"context"
	"encoding/binary"
	"fmt"

	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/migrate"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/rpc"
)

// Repair has the leader of a group take a step of a repair; see group.Group.Repair.
func (x *Service) Repair(ctx context.Context, gid shard.GID, epoch uint64, o migrate.Order) (migrate.Inventory, error) {
	if x.Calls.LeaderOr(gid, 0) == "" { // a group that left long ago must not delay every round
		return migrate.Inventory{}, fmt.Errorf("%w: group %d: %w", rpc.ErrRefused, gid, calls.ErrNoLeader)
	}
	r, err := x.Calls.AtLeader(ctx, gid, transport.KindRepair, o.Append(binary.AppendUvarint(rpc.GroupRequest(gid), epoch)), x.repairHere)
	return rpc.Decode(r, err, migrate.ReadInventory)
}

func (x *Service) repairHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	gid, epoch, o := shard.ReadGID(r), r.Uvarint(), migrate.ReadOrder(r)
	if err := r.Close(); err != nil {
		return nil, err
	}
	g, ok := x.Calls.Host.Group(gid)
	if !ok || g.Epoch() != epoch {
		return nil, x.Calls.SendOn(gid)
	}
	inv, err := g.Repair(ctx, o)
	if err != nil {
		return nil, calls.Hinted(g, err)
	}
	return inv.Append(nil), nil
}

// Abandon calls ctrler.Replica.Abandon at the leader.
func (x *Service) Abandon(ctx context.Context, gid shard.GID, dryRun bool) ([]string, error) {
	r, err := x.Calls.AtLeader(ctx, 0, transport.KindAbandon, wire.AppendBool(rpc.GroupRequest(gid), dryRun), x.abandonHere)
	return rpc.Decode(r, err, (*wire.Reader).Strings)
}

func (x *Service) abandonHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	gid, dryRun := shard.ReadGID(r), r.Bool()
	c, err := x.Calls.CtrlerTarget(r)
	if err != nil {
		return nil, err
	}
	lines, err := c.Abandon(ctx, gid, dryRun)
	return wire.AppendStrings(nil, lines), err
}

// Repairs calls ctrler.Replica.Repairs at the leader.
func (x *Service) Repairs(ctx context.Context) (lines []string, pending bool, err error) {
	r, err := x.Calls.AtLeader(ctx, 0, transport.KindRepairs, rpc.NewRequest(0), x.repairsHere)
	if err != nil {
		return nil, false, err
	}
	return r.Strings(), r.Bool(), rpc.Finish(r)
}

func (x *Service) repairsHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	c, err := x.Calls.CtrlerTarget(r)
	if err != nil {
		return nil, err
	}
	lines, pending, err := c.Repairs(ctx)
	return wire.AppendBool(wire.AppendStrings(nil, lines), pending), err
}
