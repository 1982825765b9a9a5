package lanes

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/base/workers"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wave"
	"shardkv/node/internal/budget"
	"shardkv/node/internal/deadline"
	"shardkv/node/router/internal/delivery"
)

const (
	// MaxBatchCommands and MaxBatchBytes bound a batch, and a message of several
	// batches, by its commands and their weight; one larger command travels alone.
	MaxBatchCommands = 256
	MaxBatchBytes    = 1 << 20
	// FillReads is how many reads justify a second message to a leader.
	FillReads = 16
	// ReplicaTimeout is how long a replica that is not the leader may take for reads.
	ReplicaTimeout = 500 * time.Millisecond

	smallReplies    = 4 << 10 // bytes of a batch's replies that are not worth a step that drops them
	commandOverhead = 256     // what a waiting command costs beside its bytes
)

// Table is the part of router.Table that tells where replicas are.
type Table interface {
	Leader(gid shard.GID) (node, client string)
	Hosts(gid shard.GID) bool
	Replicas(gid shard.GID) []string
}

// Sender is the part of router.Sender that carries plain commands.
type Sender interface {
	Execute(ctx context.Context, node string, gid shard.GID, batches []machine.Batch) ([]machine.BatchReply, error)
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
	Shards        int
	Timeout       time.Duration
	Lanes         int
	Origin        uint64
	Table         Table
	Sender        Sender
	Waves         WaveSender
	Pending       *budget.Pool
	FollowerReads bool
	MaxStaleness  time.Duration
	Balance       Balance
	Metrics       Metrics
	Caches        func() kv.DBSet

	// HasWaves says whether Waves may be used yet.
	HasWaves func() bool
	// Redirect returns the reply to a command that its client must send to another node.
	Redirect func(cmd kv.Command, id shard.ID, readOnly bool) (kv.Reply, bool)
	// Record counts a command, and says whether it reads a hot key.
	Record func(kv.Command, shard.ID) (hot bool)
	// Rereads says whether the caller repeats a read after a reply. The later commands of its
	// shard are then handed back.
	Rereads func(kv.Command, kv.Reply) bool
	// DropReply has the replies to a batch removed from the dedup table. It uses the number seq+1.
	DropReply func(lane shard.Lane, seq uint64, s shard.ID)
}

// Metrics is router.Metrics.
type Metrics struct {
	Read  func(way Way, reads int)
	Stale func(age time.Duration)
}

// Set is the lanes and outboxes of a node.
type Set struct {
	cfg           Config
	dispatcher    *delivery.Dispatcher
	lanes         [classes]atomic.Pointer[[]*lane]
	next          atomic.Uint32 // lane of the next connection
	written       atomic.Uint64 // the sum of writeOutbox.written
	writeOutboxes sync.Map      // shard.GID -> *writeOutbox
	writers       *workers.Pool[*writeOutbox]
	readOutboxes  sync.Map // shard.GID -> *readOutbox
	readers       *workers.Pool[*readQueue]
	waves         *waves
	waveSenders   *workers.Pool[*readMessage]
	replicaTimers *deadline.Timers
}

// New returns a Set that sends until d is closed.
func New(d *delivery.Dispatcher, c Config) *Set {
	return &Set{
		cfg:           c,
		dispatcher:    d,
		writers:       workers.New((*writeOutbox).drain, d.Start, d.Context().Done()),
		readers:       workers.New((*readQueue).drain, d.Start, d.Context().Done()),
		waves:         newWaves(),
		waveSenders:   workers.New(sendWaves, d.Start, d.Context().Done()),
		replicaTimers: deadline.NewTimers(d.Context(), min(ReplicaTimeout, c.Timeout/2)),
	}
}
