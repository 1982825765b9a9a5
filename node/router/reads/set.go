package reads

import (
	"context"
	"sync"
	"time"

	"shardkv/group"
	"shardkv/internal/base/workers"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wave"
	"shardkv/node/router/deadline"
	"shardkv/node/router/delivery"
)

const (
	// FillReads is how many reads justify a second message to a leader.
	FillReads = 16
	// ReplicaTimeout is how long a replica that is not the leader may take for reads.
	ReplicaTimeout = 500 * time.Millisecond
)

// Table is the part of router.Table that tells where replicas are.
type Table interface {
	Leader(gid shard.GID) (node, client string)
	Hosts(gid shard.GID) bool
	Replicas(gid shard.GID) []string
}

// Sender is the part of router.Sender that carries reads.
type Sender interface {
	Read(ctx context.Context, node string, gid shard.GID, reads []group.Read) ([]group.ReadReply, error)
	ReadReplica(ctx context.Context, node string, gid shard.GID, reads []group.Read) ([]group.ReadReply, error)
	ReadStale(gid shard.GID, reads []group.Read, within time.Duration, since time.Time) (replies []group.ReadReply, age time.Duration, ok bool)
}

// WaveSender is Sender.Read with marks and witnesses.
type WaveSender interface {
	ReadWave(ctx context.Context, node string, gid shard.GID, reads []group.Read, q *wave.Request) ([]group.ReadReply, wave.Answer, error)
}

// Config of a Set. It has no defaults. Fields without a comment are those of router.Config.
type Config struct {
	Self          string
	Timeout       time.Duration
	Table         Table
	Sender        Sender
	Waves         WaveSender
	FollowerReads bool
	MaxStaleness  time.Duration
	Balance       Balance
	Metrics       Metrics

	// HasWaves says whether Waves may be used yet.
	HasWaves func() bool
	// Rereads says whether the caller repeats a read after a reply. The later commands of its
	// shard are then handed back.
	Rereads func(kv.Command, kv.Reply) bool
}

// Metrics is router.Metrics.
type Metrics struct {
	Read  func(way WayLabel, reads int)
	Stale func(age time.Duration)
}

// Set is the reads of a node that are under way.
type Set struct {
	cfg           Config
	dispatcher    *delivery.Dispatcher
	outboxes      sync.Map // shard.GID -> *outbox
	readers       *workers.Pool[*Queue]
	waves         *waves
	waveSenders   *workers.Pool[*message]
	replicaTimers *deadline.Timers
}

// New returns a Set that sends until d is closed.
func New(d *delivery.Dispatcher, c Config) *Set {
	return &Set{
		cfg:           c,
		dispatcher:    d,
		readers:       workers.New((*Queue).drain, d.Start, d.Context().Done()),
		waves:         newWaves(),
		waveSenders:   workers.New(sendWaves, d.Start, d.Context().Done()),
		replicaTimers: deadline.NewTimers(d.Context(), min(ReplicaTimeout, c.Timeout/2)),
	}
}
