package lanes

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/workers"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/local/budget"
	"shardkv/node/router/deadline"
	"shardkv/node/router/delivery"
	"shardkv/node/router/reads"
)

// smallReplies is the bytes of a batch's replies that are not worth a step that drops them.
const smallReplies = 4 << 10

// Sender is the part of router.Sender that carries writes.
type Sender interface {
	Execute(ctx context.Context, node string, gid shard.GID, batches []machine.Batch) ([]machine.BatchReply, error)
}

// Config of a Set. It has no defaults. Fields without a comment are those of router.Config.
type Config struct {
	Shards  int
	Timeout time.Duration
	Lanes   int
	Origin  uint64
	Sender  Sender
	Pending *budget.Pool
	Caches  func() kv.DBSet

	// Redirect returns the reply to a command that its client must send to another node.
	Redirect func(cmd kv.Command, id shard.ID, readOnly bool) (kv.Reply, bool)
	// Record counts a command, and says whether it reads a hot key.
	Record func(kv.Command, shard.ID) (hot bool)
	// DropReply has the replies to a batch removed from the dedup table. It uses the number seq+1.
	DropReply func(lane shard.Lane, seq uint64, s shard.ID)
}

// Set is the lanes and outboxes of a node.
type Set struct {
	cfg        Config
	dispatcher *delivery.Dispatcher
	reads      *reads.Set
	lanes      [classes]atomic.Pointer[[]*lane]
	next       atomic.Uint32 // lane of the next connection
	written    atomic.Uint64 // the sum of writeOutbox.written
	outboxes   sync.Map      // shard.GID -> *writeOutbox
	writers    *workers.Pool[*writeOutbox]
	timers     *deadline.Timers // of fences
}

// New returns a Set that sends until d is closed. It leaves the reads of its rounds to r.
func New(d *delivery.Dispatcher, r *reads.Set, c Config) *Set {
	return &Set{
		cfg:        c,
		dispatcher: d,
		reads:      r,
		timers:     deadline.NewTimers(d.Context(), c.Timeout),
		writers:    workers.New((*writeOutbox).drain, d.Start, d.Context().Done()),
	}
}
