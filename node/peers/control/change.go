package control

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"shardkv/ctrler/placement"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/host"
	"shardkv/node/peers/rpc"
)

// Verb says what a Change does.
type Verb byte

const (
	Join Verb = 1 + iota
	Leave
	Move
	Cancel // takes no arguments and is never retried
)

// Change is a wanted change of the config.
type Change struct {
	Verb    Verb
	Request placement.RequestID // a retry with the same one acts once; zero: not to be retried
	Expect  uint64              // number that the newest config must have; 0 = any
	GIDs    []shard.GID         // Join, Leave
	Shard   uint64              // Move; may be out of range
	To      shard.GID           // Move
	DryRun  bool                // only work it out
}

// Changed is what a Change came to.
type Changed struct {
	Num   uint64               // of the new config; DryRun: the number it would have
	Moves []placement.Transfer // DryRun only; for Cancel, the moves that it ended
}

// Change has the ctrler's leader change the config. Errors: *placement.Refusal,
// the rules forbid it; rpc.ErrRefused, certainly nothing was changed, such as
// for want of a leader; consensus.ErrInDoubt, unknown.
func (x *Service) Change(ctx context.Context, c Change) (Changed, error) {
	var doubt error // of an attempt that may still be done, whatever becomes of those after it
	for {
		r, err := x.Calls.AtLeader(ctx, 0, transport.KindChange, c.append(rpc.NewRequest(64)), x.changeHere)
		if err == nil {
			changed := readChanged(r)
			return changed, rpc.Finish(r)
		}
		var refusal *placement.Refusal
		if errors.As(err, &refusal) {
			return Changed{}, err
		}
		if !errors.Is(err, rpc.ErrRefused) {
			doubt = fmt.Errorf("%w: %w", consensus.ErrInDoubt, err)
		}
		if doubt != nil {
			err = doubt
		}
		if (c.Request == placement.RequestID{}) { // nothing would tell it from a new one
			return Changed{}, err
		}
		if !wake.Sleep(ctx, calls.RedirectWait) {
			return Changed{}, fmt.Errorf("the ctrler: %w", err)
		}
	}
}

func (c Change) append(b []byte) []byte {
	b = append(append(b, byte(c.Verb)), c.Request[:]...)
	b = binary.AppendUvarint(b, c.Expect)
	b = shard.AppendGIDs(b, c.GIDs)
	b = binary.AppendUvarint(b, c.Shard)
	b = binary.AppendUvarint(b, uint64(c.To))
	return wire.AppendBool(b, c.DryRun)
}

func readChange(r *wire.Reader) Change {
	c := Change{Verb: Verb(r.Byte())}
	copy(c.Request[:], r.Take(len(c.Request)))
	c.Expect, c.GIDs, c.Shard, c.To, c.DryRun = r.Uvarint(), readGIDs(r), r.Uvarint(), shard.ReadGID(r), r.Bool()
	if c.Verb < Join || c.Verb > Cancel {
		r.Fail("change of kind %d", c.Verb)
	}
	return c
}

func (c Changed) append(b []byte) []byte {
	b = binary.AppendUvarint(b, c.Num)
	b = binary.AppendUvarint(b, uint64(len(c.Moves)))
	for _, m := range c.Moves {
		b = wire.AppendUvarints(b, uint64(m.Shard), uint64(m.From), uint64(m.To))
	}
	return b
}

func readChanged(r *wire.Reader) Changed {
	c := Changed{Num: r.Uvarint()}
	for range rpc.Count(r, 3, shard.MaxShards) {
		c.Moves = append(c.Moves, placement.Transfer{Shard: shard.ReadID(r), From: shard.ReadGID(r), To: shard.ReadGID(r)})
	}
	return c
}

func (x *Service) changeHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	c := readChange(r)
	replica, err := x.Calls.CtrlerTarget(r)
	if err != nil {
		return nil, err
	}
	changed, err := c.at(ctx, replica)
	return changed.append(nil), err
}

// at carries the change out at the leader.
func (c Change) at(ctx context.Context, replica host.Ctrler) (Changed, error) {
	if c.Verb == Cancel {
		ended, err := replica.Cancel(ctx)
		return Changed{ended.Num, ended.Moves}, err
	}
	if err := c.checkRetired(replica.State().Layout()); err != nil {
		return Changed{}, err
	}
	if c.DryRun {
		var plan placement.Change
		var err error
		switch c.Verb {
		case Join:
			plan, err = replica.PlanJoin(ctx, c.Expect, c.GIDs)
		case Leave:
			plan, err = replica.PlanLeave(ctx, c.Expect, c.GIDs)
		default:
			plan, err = replica.PlanMove(ctx, c.Expect, c.Shard, c.To)
		}
		return Changed{plan.Num, plan.Moves}, err
	}
	var num uint64
	var err error
	switch c.Verb {
	case Join:
		num, err = replica.Join(ctx, c.Request, c.Expect, c.GIDs)
	case Leave:
		num, err = replica.Leave(ctx, c.Request, c.Expect, c.GIDs)
	default:
		num, err = replica.Move(ctx, c.Request, c.Expect, c.Shard, c.To)
	}
	return Changed{Num: num}, err
}

// checkRetired refuses a change that gives shards to a group which the planner has ended.
// The leader checks that, since another node may not know the layout yet.
func (c Change) checkRetired(l layout.Layout) error {
	gids := c.GIDs
	if c.Verb == Move {
		gids = []shard.GID{c.To}
	}
	for _, gid := range gids {
		switch {
		case l.IsRetired(gid):
			return &placement.Refusal{Text: fmt.Sprintf("group %d is retired, and its number is not used again: `shardkv groups` lists the others", gid)}
		case c.Verb != Leave && slices.Contains(l.Leaving, gid):
			return &placement.Refusal{Text: fmt.Sprintf("group %d is being retired and takes no shards: `shardkv status` shows the plan", gid)}
		}
	}
	return nil
}

func readGIDs(r *wire.Reader) []shard.GID {
	var gids []shard.GID
	for range rpc.Count(r, 1, rpc.MaxGroups) {
		gids = append(gids, shard.ReadGID(r))
	}
	return gids
}
