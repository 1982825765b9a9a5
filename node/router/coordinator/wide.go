package coordinator

import (
	"context"
	"errors"
	"runtime"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/local/budget"
	"shardkv/node/router/spanning"
)

// ErrNotWide says that a WideBatch was not executed, and that its commands must go another way.
var ErrNotWide = errors.New("ERR the commands cannot share a batch")

// WideBatch is commands that are logged as they are, in the place of a transaction.
type WideBatch struct {
	Commands []kv.Command // each of which txn.FitsWide, or wave.Fits if it is Unlogged
	Execs    int          // how many EXECs they stem from, for the metrics
	Watches  []txn.Watch  // if one has changed, the batch is refused
	Unlogged bool         // it only reads, and runs as a wave.SpanningRead
	MaySpan  bool         // it is worth two phases if its keys are in several groups
	NoRetry  bool         // as in a Request
	MetLock  bool         // it was refused on a lane, and goes on only if spanning batches contend for its keys
}

// WideSession runs the wide batches of one client connection.
type WideSession interface {
	// RunWide executes all commands atomically, or none. It returns ErrNotWide, or errors as Session.Run.
	// The replies are valid until the connection's next command.
	RunWide(ctx context.Context, b WideBatch, redirect bool) ([]kv.Reply, error)
}

// CountWide counts the outcome of a WideBatch that was sent.
func (c *Coordinator) CountWide(b WideBatch, err error) {
	c.metrics.wide.WithLabelValues(outcomeLabel(err)).Inc()
	c.CountExecs(b.Execs, err)
}

// CountExecs counts EXECs that took another way. To its client an EXEC is always a transaction.
func (c *Coordinator) CountExecs(execs int, err error) {
	if execs > 0 && err != ErrNotWide {
		c.metrics.outcomes.WithLabelValues(outcomeLabel(err)).Add(float64(execs))
	}
}

// spanningCopies is how often the commands of a spanning batch are in memory on their way.
const spanningCopies = 5

// RunSpanning runs a WideBatch that spans groups or has watches, until the deadline of ctx. It
// leaves a large one to a transaction, which waits for memory and for its turn. caches are the cluster's.
func (c *Coordinator) RunSpanning(ctx context.Context, b WideBatch, caches kv.DBSet) ([]kv.Reply, error) {
	if b.MetLock && !c.advisor.Contended(b.Commands) {
		return nil, ErrNotWide
	}
	c.CountWrites(InSpanningBatch, 1)
	bytes := 0
	for _, cmd := range b.Commands {
		bytes += cmd.Size()
	}
	for _, w := range b.Watches {
		bytes += len(w.Key.Name) + keyOverhead
	}
	lease, memory := budget.From(ctx), int64(spanningCopies*bytes)
	if bytes >= largeCommit || !lease.TryGrow(memory) {
		c.CountRefusal(InSpanningBatch, ReasonLimit)
		return nil, ErrNotWide
	}
	replies, err := c.spanning.Run(ctx, spanning.Request{
		Commands: b.Commands, Watches: b.Watches, NoRetry: b.NoRetry, Pipeline: b.NoRetry && b.Execs == 0, Caches: caches.FilledBy(b.Commands),
	})
	lease.Shrink(memory)
	if err == nil {
		lease.Charge(int64(kv.Reply{Items: replies}.Footprint()))
	}
	if refusal, refused := errors.AsType[spanning.Refusal](err); refused {
		c.CountRefusal(InSpanningBatch, reasonOf(refusal.Cause))
		return nil, ErrNotWide
	}
	c.outcomes.WithLabelValues(outcomeLabel(err)).Add(float64(max(b.Execs, 1)))
	return replies, err
}

// forSpanning implements spanning.Coordinator.
type forSpanning struct{ *Coordinator }

func (c forSpanning) Cluster(ctx context.Context) txn.Cluster { return c.cluster(ctx) }

func (c forSpanning) NewOwner() txn.Owner { return c.newOwner() }

func (c forSpanning) CleanUp(task func(txn.Cluster) error) { c.cleanUp(task) }

func (c forSpanning) TakeID() txn.ID { return c.lanes.take() }

func (c forSpanning) Finish(id txn.ID, s *txn.SharedCommit, batches int, outcome error) {
	c.countAttempt(s, batches, outcome)
	c.countSpanning(s, batches, outcome)
	id.Seq++ // the place of the drops
	c.lanes.put(id)
	task, drops := s.Finish()
	for _, drop := range drops {
		c.forgetLater(drop)
	}
	if task != nil {
		c.cleanUp(task)
		runtime.Gosched() // the Applies should leave before the next Prepares, which may need their keys
	}
}
