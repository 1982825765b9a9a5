package peers

import (
	"shardkv/internal/wire"
	"shardkv/node/peers/catalog"
	"shardkv/node/peers/control"
	"shardkv/node/peers/host"
	"shardkv/node/peers/inspect"
	"shardkv/node/peers/rpc"
	"shardkv/node/peers/topology"
	"shardkv/node/peers/transfer"
)

// What a node gives to Peers.
type (
	// Network carries the calls; *transport.Transport.
	Network = rpc.Network
	// Local is what this node holds. Its methods must not block.
	Local = host.Local
	// Offer is this node's place in one group.
	Offer = host.Offer
	// Group is a replica of a shard group; *group.Group.
	Group = host.Group
	// Ctrler is a replica of the ctrler; *ctrler.Replica.
	Ctrler = host.Ctrler
)

// What a node knows of the cluster.
type (
	// Table is the routing table. It is never changed.
	Table = topology.Table
	// Node is one node of a Table.
	Node = topology.Node
	// Held is a replica and the node that it is on.
	Held = topology.Held
	// Report is what a node says of itself.
	Report = topology.Report
	// Replica is one node's replica of a group, or its offer of one.
	Replica = topology.Replica
	// Counts are the voter counts in a node's configuration file.
	Counts = topology.Counts
	// Hint is what a node tells the others without being asked.
	Hint = topology.Hint
	// Leading says that the sender of a Hint leads a group and serves.
	Leading = topology.Leading
	// Registry is what the ctrler has recorded besides the configs. It is shared: do not change it.
	Registry = catalog.Registry
)

// ReadReport reads what Report.Append wrote.
func ReadReport(r *wire.Reader) Report { return topology.ReadReport(r) }

// ReadHint reads what Hint.Append wrote.
func ReadHint(r *wire.Reader) Hint { return topology.ReadHint(r) }

// The arguments and results of calls.
type (
	// Verb says what a Change does.
	Verb = control.Verb
	// Change is a wanted change of the config.
	Change = control.Change
	// Changed is what a Change came to.
	Changed = control.Changed
	// ShardReport is what one replica holds of each shard.
	ShardReport = inspect.ShardReport
	// Shard is one shard on one replica.
	Shard = inspect.Shard
	// DBStats counts the keys of a database and those that expire.
	DBStats = inspect.DBStats
	// NotLeaderError is the refusal of a replica that does not lead its group, or of a node without one.
	NotLeaderError = rpc.NotLeaderError
)

// The verbs.
const (
	Join  = control.Join
	Leave = control.Leave
	Move  = control.Move
)

// MaxChunks is how many calls for pieces of shards are answered at once.
const MaxChunks = transfer.MaxChunks

// Refusals: what was asked was certainly not done. Any other error of a call
// that writes leaves that open.
var (
	// ErrRefused: certainly not delivered, or not accepted by the other side.
	ErrRefused = rpc.ErrRefused
	// ErrOverloaded: refused since too much waits there.
	ErrOverloaded = rpc.ErrOverloaded
	// ErrBehind: the replica has not yet applied what the leader has committed.
	ErrBehind = rpc.ErrBehind
)
