package peers

import (
	"context"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/migrate/pace"
	"shardkv/node/peers/control"
	"shardkv/node/peers/inspect"
)

// Change has the ctrler's leader change the config. Errors: *placement.Refusal,
// the rules forbid it; ErrRefused, certainly nothing was changed, such as
// for want of a leader; consensus.ErrInDoubt, unknown.
func (p *Peers) Change(ctx context.Context, c control.Change) (control.Changed, error) {
	return p.control.Change(ctx, c)
}

// CancelMoves has the ctrler's leader end the moves of shards. Errors as with Change.
func (p *Peers) CancelMoves(ctx context.Context) (control.Changed, error) {
	return p.control.Change(ctx, control.Change{Verb: control.Cancel})
}

// Promise delivers a bootstrap message to the ctrler of another node.
func (p *Peers) Promise(ctx context.Context, node string, message []byte) error {
	return p.control.Promise(ctx, node, message)
}

// Assent asks the leader of a group whether it is formed and how far it is.
func (p *Peers) Assent(ctx context.Context, gid shard.GID) (ctrler.Assent, error) {
	return p.control.Assent(ctx, gid)
}

// GroupReport asks any replica of a group how far the group is, its leader first.
func (p *Peers) GroupReport(ctx context.Context, gid shard.GID) (placement.Report, error) {
	return p.control.GroupReport(ctx, gid)
}

// Remove tells the leader of a group to take a server out of it.
func (p *Peers) Remove(ctx context.Context, gid shard.GID, serverID string) error {
	return p.control.Remove(ctx, gid, serverID)
}

// RemoveNodes has the ctrler record that the nodes with these ids are gone for
// good. It may be repeated. Errors as with Change.
func (p *Peers) RemoveNodes(ctx context.Context, ids []string) error {
	return p.control.RemoveNodes(ctx, ids)
}

// Repair has the leader of a group take a step of a repair; see group.Group.Repair.
func (p *Peers) Repair(ctx context.Context, gid shard.GID, epoch uint64, o migrate.Order) (migrate.Inventory, error) {
	return p.control.Repair(ctx, gid, epoch, o)
}

// Abandon calls ctrler.Replica.Abandon at the leader.
func (p *Peers) Abandon(ctx context.Context, gid shard.GID, dryRun bool) ([]string, error) {
	return p.control.Abandon(ctx, gid, dryRun)
}

// Repairs calls ctrler.Replica.Repairs at the leader.
func (p *Peers) Repairs(ctx context.Context) (lines []string, pending bool, err error) {
	return p.control.Repairs(ctx)
}

// ShardsOf asks a node what its replica of a group holds.
func (p *Peers) ShardsOf(ctx context.Context, node string, gid shard.GID) (inspect.ShardReport, error) {
	return p.inspect.ShardsOf(ctx, node, gid)
}

// SizesOf is ShardsOf with up-to-date sizes, for which a leader may take half a
// second. It also sets the remaining fields, unless the node is too old to tell.
func (p *Peers) SizesOf(ctx context.Context, node string, gid shard.GID) (inspect.ShardReport, error) {
	return p.inspect.SizesOf(ctx, node, gid)
}

// HasPassword asks a node whether its clients must authenticate. It fails for a
// node that is too old to tell.
func (p *Peers) HasPassword(ctx context.Context, node string) (bool, error) {
	return p.inspect.HasPassword(ctx, node)
}

// Keyspace estimates the keys of each database.
// It fails unless every owner's leader can tell.
func (p *Peers) Keyspace(ctx context.Context) ([]inspect.DBStats, error) {
	return p.inspect.Keyspace(ctx)
}

// Latencies returns, by node, how long client commands took in the groups led there,
// from every node that holds a replica of one of these groups and answers.
func (p *Peers) Latencies(ctx context.Context, gids []shard.GID) map[string]pace.Latencies {
	return p.inspect.Latencies(ctx, gids)
}

// Vitals asks the node of a server for its clock and its disk.
func (p *Peers) Vitals(ctx context.Context, serverID string) (group.Vitals, error) {
	return p.inspect.Vitals(ctx, serverID)
}

// Term asks a server of a group (0: the ctrler) for its current term; see
// consensus.Config.Terms.
func (p *Peers) Term(ctx context.Context, gid shard.GID, serverID string) (uint64, error) {
	return p.inspect.Term(ctx, gid, serverID)
}

// Pin has a node's replica of a group keep what it has applied readable; see
// group.Group.Pin. The node may be named by its id or by that of its server.
func (p *Peers) Pin(ctx context.Context, node string, gid shard.GID) (name string, index uint64, err error) {
	return p.inspect.Pin(ctx, node, gid)
}

// Hashes asks a node for the content hashes of its replica's shards at a log
// index at or above that of the pin.
func (p *Peers) Hashes(ctx context.Context, node string, gid shard.GID, pin string, index uint64) ([]group.ShardHash, error) {
	return p.inspect.Hashes(ctx, node, gid, pin, index)
}

// HashSpan asks a server for the hashes of a span of its shards; see
// group.Group.HashSpan. Another replica in its place refuses.
func (p *Peers) HashSpan(ctx context.Context, serverID string, gid shard.GID, pin string, index uint64, span group.Span) ([]group.ShardHash, error) {
	return p.inspect.HashSpan(ctx, serverID, gid, pin, index, span)
}

// Condemn brings a charge to the server that it is against; see
// group.Group.Condemn. Another replica in its place refuses.
func (p *Peers) Condemn(ctx context.Context, serverID string, gid shard.GID, charge group.Charge) error {
	return p.inspect.Condemn(ctx, serverID, gid, charge)
}

// Chunks asks a group for the pieces of shards that continue a list: its leader, who
// can freeze them, and then the others, who may have those that are frozen.
func (p *Peers) Chunks(ctx context.Context, gid shard.GID, epoch uint64, list []migrate.Place, maxBytes int) ([]byte, []machine.Chunk, error) {
	return p.transfer.Chunks(ctx, gid, epoch, list, maxBytes)
}

// Drop tells the leader of a group to forget its copies of shards.
func (p *Peers) Drop(ctx context.Context, gid shard.GID, lost migrate.Lost) (migrate.Outcome, error) {
	return p.transfer.Drop(ctx, gid, lost)
}
