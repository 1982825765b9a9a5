// Package host is what a node holds, as package peers sees it.
package host

import (
	"context"

	"shardkv/ctrler/placement"
	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/wave"
	"shardkv/migrate"
	"shardkv/migrate/driver"
	"shardkv/migrate/pace"
)

// Local is what this node holds. Its methods are called often and from many
// goroutines, and must not block.
type Local interface {
	// Group returns the open replica of a group, false if there is none.
	Group(gid shard.GID) (Group, bool)
	// Ctrler returns the open ctrler replica, false if there is none.
	Ctrler() (Ctrler, bool)
	// Offers lists the replicas that this node has or could start, one for each
	// role; group 0 is the ctrler.
	Offers() []Offer
	// Wall is the wall clock as this node sees it, in ms since the Unix epoch.
	Wall() int64
	// Disk is what this node says of the disk under its replicas.
	Disk() group.Disk
	// Problems tells, one line each, what this node finds wrong with itself.
	Problems() []string
}

// Offer is this node's place in one group.
type Offer struct {
	GID    shard.GID
	Server string // its ServerID
	Epoch  uint64 // of the group whose state it holds; 0: none yet
	Fault  string // why there is no open replica, if that is known
}

// Group is a replica of a shard group; *group.Group.
type Group interface {
	GID() shard.GID
	Epoch() uint64
	ServerID() string
	Raft() consensus.Status
	Term() uint64
	Published() (index uint64, view *machine.View, tasks []migrate.Task)
	Count(s shard.ID) group.Count
	Recount(ctx context.Context)
	States() [migrate.Statuses]int
	Progress() map[shard.ID]driver.Progress
	Latencies() pace.Latencies

	Execute(ctx context.Context, batches []machine.Batch) ([]machine.BatchReply, error)
	ExecuteEncoded(ctx context.Context, data []byte) ([]machine.BatchReply, error)
	Read(ctx context.Context, reads []group.Read) ([]group.ReadReply, error)
	ReadFor(ctx context.Context, w consensus.Witness, reads []group.Read) ([]group.ReadReply, error)
	ReadWave(ctx context.Context, w consensus.Witness, reads []group.Read, q *wave.Request) ([]group.ReadReply, wave.Answer, error)
	Query(ctx context.Context, w consensus.Witness, queries []txn.Query) ([]txn.Answer, error)
	PointFor(ctx context.Context, w consensus.Witness) (group.Point, error)
	Reached(p group.Point) bool
	Reach(ctx context.Context, p group.Point) error
	ReadReached(p group.Point, reads []group.Read) ([]group.ReadReply, error)
	Walk(ctx context.Context, w group.Walk) (group.Page, error)
	WalkFor(ctx context.Context, w consensus.Witness, walk group.Walk) (group.Page, error)
	Chunks(ctx context.Context, list []migrate.Place, maxBytes int) ([]machine.Chunk, error)
	Drop(ctx context.Context, lost migrate.Lost) (migrate.Outcome, error)
	Repair(ctx context.Context, o migrate.Order) (migrate.Inventory, error)
	Pin() (name string, index uint64, err error)
	Hashes(ctx context.Context, pin string, index uint64) ([]group.ShardHash, error)
	HashSpan(ctx context.Context, pin string, index uint64, span group.Span) ([]group.ShardHash, error)
	Condemn(ctx context.Context, charge group.Charge) error
	Remove(ctx context.Context, serverID string) error
}

var _ Group = (*group.Group)(nil)

// Ctrler is a replica of the ctrler; *ctrler.Replica.
type Ctrler interface {
	ServerID() string
	Status() consensus.Status
	Term() uint64
	NewestKnown() uint64
	State() *placement.State
	Query(num uint64) (shard.Config, error)
	Newest(ctx context.Context) (shard.Config, error)
	Join(ctx context.Context, request placement.RequestID, expect uint64, gids []shard.GID) (uint64, error)
	Leave(ctx context.Context, request placement.RequestID, expect uint64, gids []shard.GID) (uint64, error)
	Move(ctx context.Context, request placement.RequestID, expect uint64, s uint64, gid shard.GID) (uint64, error)
	PlanJoin(ctx context.Context, expect uint64, gids []shard.GID) (placement.Change, error)
	PlanLeave(ctx context.Context, expect uint64, gids []shard.GID) (placement.Change, error)
	PlanMove(ctx context.Context, expect uint64, s uint64, gid shard.GID) (placement.Change, error)
	Receive(message []byte) error
	Remove(ctx context.Context, serverID string) error
	RemoveNodes(ctx context.Context, ids []string) error
	Abandon(ctx context.Context, gid shard.GID, dryRun bool) ([]string, error)
	Repairs(ctx context.Context) (lines []string, pending bool, err error)
	Cancel(ctx context.Context) (placement.Change, error)
	Configure(ctx context.Context, c settings.Change) (settings.Settings, error)
	EditList(ctx context.Context, edit placement.Command) error
	EditUsers(ctx context.Context, e settings.UserEdit) (settings.Users, bool, error)
}
