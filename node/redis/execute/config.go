package execute

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/access/acl"
	"shardkv/node/messaging/blocking"
	"shardkv/node/messaging/notify"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/forward"
	"shardkv/node/redis/introspect"
	"shardkv/node/redis/tracking"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/walkscope"
	"shardkv/node/script"
	"shardkv/node/script/function"
)

// Config is what the connections of a port share. The fields are those of redis.Config.
type Config struct {
	Backend func() Backend // is called at a connection's first command on data
	Scan    func(ctx context.Context, within walkscope.Shards, cursor uint64, opt ScanOptions) (next uint64, keys [][]byte, err error)
	DBSize  func(ctx context.Context, within walkscope.Shards) (int64, error)
	Leader  walkscope.Leader // nil unless each master answers only for its own keys

	Followers func(ctx context.Context, want int) int

	Node    *introspect.Node
	Clients *clients.Registry
	Closing *atomic.Bool // no further batch is read

	Redirect       bool
	ShardOrder     atomic.Bool // a pipeline keeps its order only within a shard
	ClusterVersion func() version.Cluster
	Joined         func() bool            // optional
	Families       func() *shard.Families // optional
	Keys           func() shard.Map       // has no shards until the node knows them
	OnceWindow     time.Duration
	Standby        func() bool              // optional
	Restoring      func(kv.Command) *kv.Key // optional
	Users          *acl.Table
	Waiters        *blocking.Waiters // optional
	Broker         *pubsub.Broker
	Tracking       *tracking.Table
	Notifications  *notify.Service // optional
	Scripts        *script.Cache
	Functions      function.Cache
	ScriptTimeout  time.Duration
	Log            *slog.Logger

	Outdated func(ctx context.Context, established time.Time) bool // optional

	advisor forward.Advisor
	outbox  *forward.Outbox // nil without StartForwarding
}

// Backend executes the commands on data of one connection, for one goroutine at a time; see router.Conn.
type Backend interface {
	// Do executes a pipeline and returns one reply per command, in order.
	// Commands on one shard take effect in their order, and with Options.Ordered all do. One over
	// several shards waits for all earlier ones, and all later ones wait for it. cmds itself is
	// valid until Do returns; the bytes of its arguments are never written again
	// and may be kept. The replies are valid until the next Do. Do returns by
	// itself once it has made no progress for the client timeout; ctx ends when the
	// client hangs up, or the server is closed by force.
	Do(ctx context.Context, cmds []kv.Command, opt Options) []kv.Reply
	// Refusal returns why a command must not follow the pipeline's earlier writes, or nil.
	Refusal(cmd kv.Command, ordered bool) error
	// Close is called once, when the last command has its reply.
	Close()

	coordinator.Session
	coordinator.WideSession
	coordinator.Forwarder

	// EachMatch passes the keys of a database to fn in pages. It may leave out those that do not match a pattern; "" = all.
	EachMatch(ctx context.Context, within walkscope.Shards, db uint8, pattern string, fn func(keys [][]byte) bool) error
	SampleKeys(ctx context.Context, within walkscope.Shards, db uint8) ([][]byte, error)
	CountKeys(ctx context.Context, within walkscope.Shards, db uint8) (int64, error)
	// Databases names the databases that may have keys.
	Databases(ctx context.Context) (kv.DBSet, error)
	Flush(ctx context.Context, db uint8, all bool) error

	// JoinCrowd says whether a long batch must wait under overload before it is parsed. AwaitCrowd does that.
	JoinCrowd() bool
	AwaitCrowd(ctx context.Context)

	// Abandon keeps the write of a client that has left from landing behind later writes.
	Abandon(keys func() []kv.Key, flush bool) (ended func())
}

// Options says how a pipeline wants to be executed.
type Options struct {
	Redirect bool // answer "MOVED <slot> <host:port>" for keys led elsewhere instead of forwarding
	ReadOnly bool // READONLY was sent: a replica on this node answers reads within its bound, also where Redirect would send them on
	Ordered  bool // all commands take effect in their order, and not only those of one shard
}

// ScanOptions says what one step of SCAN should return.
type ScanOptions struct {
	Count int // keys wanted, at least 1, at most MaxScanCount

	DB   uint8
	Type string // in lower case; "" = all

	// The Backend may ignore these, since the server matches the keys again.
	Pattern string // "" = all
	Search  int    // keys that may be looked at to find Count that match; 0 = Count
}

// families returns the cluster's key families as far as they are known.
func (config *Config) families() *shard.Families {
	if config.Families == nil {
		return nil
	}
	return config.Families()
}

// hasJoined says whether the node has met its cluster, and so knows its ClusterVersion.
func (config *Config) hasJoined() bool { return config.Joined == nil || config.Joined() }
