// Package relay does a leader's work for the feeds. It logs their list, takes the blocks of the
// outboxes to the streams, and has these trimmed. All of it follows from replicated state, so any
// leader can go on, and a step that is done twice does no harm. See internal/feed/DESIGN.md.
package relay

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"shardkv/group/machine"
	"shardkv/group/publish"
	"shardkv/internal/base/wake"
	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

const (
	// gather is how long records wait for company, since each delivery costs two log entries.
	gather = 20 * time.Millisecond
	// retryPause follows a failure.
	retryPause = 200 * time.Millisecond
	// A stream is trimmed ten times within its feed's Keep, but within these bounds.
	minTrimPause = time.Second
	maxTrimPause = time.Minute
)

// Replica is what a relay uses of its group.
type Replica interface {
	ReadRows(func(*machine.View, machine.Reader)) error
	LogTime() int64
	// Log commits the entry that encode makes of a stamp.
	Log(ctx context.Context, encode func(stamp int64) []byte) error
}

// DeliverFunc executes a command in a shard of any group. An error reply becomes the error.
type DeliverFunc func(context.Context, kv.Command, shard.ID) (kv.Reply, error)

// Relay belongs to one replica. It is safe for concurrent use.
type Relay struct {
	replica   Replica
	published *publish.Publisher
	deliver   DeliverFunc

	mu      sync.Mutex
	offered feed.List
	feeds   map[uint64]*progress // by ID, while the replica leads
}

// progress is that of one feed. Each has its own goroutine, so that a stream that is down holds up no other.
type progress struct {
	busy    bool
	trimmed time.Time
	err     error // of the last delivery
}

// New returns the relay of a replica.
func New(r Replica, p *publish.Publisher, deliver DeliverFunc) *Relay {
	return &Relay{replica: r, published: p, deliver: deliver}
}

// Offer takes lists that the ctrler has stored, in any order.
func (r *Relay) Offer(list feed.List) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if list.Num > r.offered.Num {
		r.offered = list
		r.published.Fed.Wake()
	}
}

// Logged returns the newest list in this replica's shards.
func (r *Relay) Logged() feed.List { return r.published.Load().View.FeedList() }

// Report describes the feeds as this replica has them. It is empty if the rows cannot be read.
func (r *Relay) Report() (report feed.Report) {
	if r.replica.ReadRows(func(v *machine.View, rows machine.Reader) { report = v.FeedReport(rows, r.replica.LogTime()) }) != nil {
		return feed.Report{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, f := range report.Feeds {
		if p := r.feeds[f.ID]; p != nil && p.err != nil && f.Backlog > 0 {
			report.Feeds[i].Error = p.err.Error()
		}
	}
	return report
}

// Run does the work of a term, until ctx ends.
func (r *Relay) Run(ctx context.Context) {
	var workers sync.WaitGroup
	defer workers.Wait()
	for {
		changed := r.published.Fed.Next()
		view := r.published.Load().View
		r.Offer(view.FeedList()) // Outboxes must start again even if the ctrler is down.
		list := r.startWorkers(ctx, view, &workers)
		wanted := view.Feeds().Wants(list)
		if wanted && view.Version() >= version.Feeds {
			_ = r.replica.Log(ctx, func(stamp int64) []byte { return machine.EncodeFeeds(stamp, list, rand.N[uint16](math.MaxUint16)) }) // The next round tries again.
		}
		bound := time.Hour
		if wanted || len(list.Feeds) > 0 {
			bound = wake.Together(minTrimPause)
		}
		wake.Await(ctx, changed, bound)
		if !wake.Sleep(ctx, gather) {
			return
		}
	}
}

// startWorkers starts one for each feed that has work and no worker. It returns the newest list.
func (r *Relay) startWorkers(ctx context.Context, view *machine.View, workers *sync.WaitGroup) feed.List {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.feeds
	r.feeds = map[uint64]*progress{}
	for _, f := range view.FeedList().Feeds {
		p := before[f.ID]
		if p == nil {
			p = new(progress)
		}
		r.feeds[f.ID] = p
		s := view.Config().Map().Of(f.Key)
		pause := min(max(time.Duration(f.Keep/10)*time.Millisecond, minTrimPause), maxTrimPause)
		trims := view.Accepts(s) == machine.OK && !view.Closed(s) && time.Since(p.trimmed) >= pause
		if p.busy || !trims && !view.Feeds().HasBlocks(f.ID) {
			continue
		}
		p.busy = true
		workers.Go(func() { r.work(ctx, &f, s, p, trims) })
	}
	return r.offered
}

// work trims a feed's stream once if that is due, and then sends deliveries to its shard s while they are full.
func (r *Relay) work(ctx context.Context, f *feed.Feed, s shard.ID, p *progress, trims bool) {
	var err error
	if trims {
		reply, _ := r.deliver(ctx, machine.TrimFeedCommand(f), s) // A failure waits for the next pause.
		if len(reply.Items) < 2 || reply.Items[1].Int == 0 {
			r.update(func() { p.trimmed = time.Now() })
		}
	}
	for more := true; more && err == nil && r.published.Load().View.Feeds().HasBlocks(f.ID); {
		more, err = r.relay(ctx, f, s)
		r.update(func() { p.err = err })
	}
	if err != nil {
		wake.Sleep(ctx, retryPause)
	}
	r.update(func() { p.busy = false })
	r.published.Fed.Wake()
}

func (r *Relay) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

// relay sends one delivery, and deletes its blocks once the stream has them.
func (r *Relay) relay(ctx context.Context, f *feed.Feed, s shard.ID) (more bool, err error) {
	var cmd kv.Command
	var shards int
	err = r.replica.ReadRows(func(v *machine.View, rows machine.Reader) {
		cmd, more = v.Delivery(rows, f, int(rand.Int32()))
		shards = v.Shards()
	})
	if err != nil {
		return false, err
	}
	reply, err := r.deliver(ctx, cmd, s)
	if err != nil {
		return false, err
	}
	answer := wire.NewReader(reply.Data)
	marks := feed.ReadDelivery(answer, shards)
	if answer.Close() != nil {
		return false, errors.New("the stream's shard has sent no marks")
	}
	return more, r.replica.Log(ctx, func(stamp int64) []byte { return machine.EncodeRelayed(stamp, marks) })
}
