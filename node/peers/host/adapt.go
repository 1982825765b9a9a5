package host

import (
	"context"
	"errors"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/wave"
	"shardkv/migrate"
)

// Replica is a Group with the methods that were added after that interface was released.
type Replica interface {
	Group
	ExecuteEncoded(ctx context.Context, data []byte) ([]machine.BatchReply, error)
	PointFor(ctx context.Context, w consensus.Witness) (group.Point, error)
	Query(ctx context.Context, w consensus.Witness, queries []txn.Query) ([]txn.Answer, error)
	ReadWave(ctx context.Context, w consensus.Witness, reads []group.Read, q *wave.Request) ([]group.ReadReply, wave.Answer, error)
	Recount(ctx context.Context)
	Repair(ctx context.Context, o migrate.Order) (migrate.Inventory, error)
	WalkFor(ctx context.Context, w consensus.Witness, walk group.Walk) (group.Page, error)
}

// CtrlerReplica is the same for a Ctrler.
type CtrlerReplica interface {
	Ctrler
	RemoveNodes(ctx context.Context, ids []string) error
	Abandon(ctx context.Context, gid shard.GID, dryRun bool) ([]string, error)
	Repairs(ctx context.Context) (lines []string, pending bool, err error)
	Cancel(ctx context.Context) (placement.Change, error)
	Configure(ctx context.Context, c settings.Change) (settings.Settings, error)
	EditCaches(ctx context.Context, e settings.CacheEdit) (settings.Caches, error)
	EditUsers(ctx context.Context, e settings.UserEdit) (settings.Users, bool, error)
}

var (
	_ Replica       = (*group.Group)(nil)
	_ CtrlerReplica = (*ctrler.Replica)(nil)
)

// Host is a Local whose replicas have all methods, so that no caller has to ask.
type Host struct{ Local }

// Group returns the open replica of a group, false if there is none.
func (h Host) Group(gid shard.GID) (Replica, bool) {
	g, ok := h.Local.Group(gid)
	if !ok {
		return nil, false
	}
	if r, ok := g.(Replica); ok {
		return r, true
	}
	return basicGroup{g}, true
}

// Ctrler returns the open ctrler replica, false if there is none.
func (h Host) Ctrler() (CtrlerReplica, bool) {
	c, ok := h.Local.Ctrler()
	if !ok {
		return nil, false
	}
	if r, ok := c.(CtrlerReplica); ok {
		return r, true
	}
	return basicCtrler{c}, true
}

// basicGroup completes a Group. What it cannot do it refuses, as a follower would.
type basicGroup struct{ Group }

func (g basicGroup) ExecuteEncoded(ctx context.Context, data []byte) ([]machine.BatchReply, error) {
	batches, err := machine.DecodeBatches(data)
	if err != nil {
		return nil, err
	}
	return g.Execute(ctx, batches)
}

func (g basicGroup) PointFor(ctx context.Context, w consensus.Witness) (group.Point, error) {
	if own, ok := g.Group.(interface {
		PointFor(context.Context, consensus.Witness) (group.Point, error)
	}); ok {
		return own.PointFor(ctx, w)
	}
	return g.Point(ctx)
}

func (g basicGroup) ReadWave(ctx context.Context, w consensus.Witness, reads []group.Read, q *wave.Request) ([]group.ReadReply, wave.Answer, error) {
	if len(q.Since) > 0 {
		return nil, wave.Answer{}, consensus.ErrNotLeader
	}
	replies, err := g.ReadFor(ctx, w, reads)
	return replies, wave.Answer{}, err
}

func (g basicGroup) WalkFor(ctx context.Context, _ consensus.Witness, walk group.Walk) (group.Page, error) {
	return g.Walk(ctx, walk)
}

func (g basicGroup) Recount(ctx context.Context) {
	if own, ok := g.Group.(interface{ Recount(context.Context) }); ok {
		own.Recount(ctx)
	}
}

func (basicGroup) Query(context.Context, consensus.Witness, []txn.Query) ([]txn.Answer, error) {
	return nil, consensus.ErrNotLeader
}

func (basicGroup) Repair(context.Context, migrate.Order) (migrate.Inventory, error) {
	return migrate.Inventory{}, consensus.ErrNotLeader
}

// basicCtrler completes a Ctrler likewise.
type basicCtrler struct{ Ctrler }

func (c basicCtrler) RemoveNodes(ctx context.Context, ids []string) error {
	if own, ok := c.Ctrler.(interface {
		RemoveNodes(context.Context, []string) error
	}); ok {
		return own.RemoveNodes(ctx, ids)
	}
	return errors.ErrUnsupported
}

func (basicCtrler) Abandon(context.Context, shard.GID, bool) ([]string, error) {
	return nil, consensus.ErrNotLeader
}

func (basicCtrler) Repairs(context.Context) ([]string, bool, error) {
	return nil, false, consensus.ErrNotLeader
}

func (basicCtrler) Configure(context.Context, settings.Change) (settings.Settings, error) {
	return settings.Settings{}, consensus.ErrNotLeader
}

func (basicCtrler) EditCaches(context.Context, settings.CacheEdit) (settings.Caches, error) {
	return settings.Caches{}, consensus.ErrNotLeader
}

func (basicCtrler) EditUsers(context.Context, settings.UserEdit) (settings.Users, bool, error) {
	return settings.Users{}, false, consensus.ErrNotLeader
}

func (basicCtrler) Cancel(context.Context) (placement.Change, error) {
	return placement.Change{}, consensus.ErrNotLeader
}
