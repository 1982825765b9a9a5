// Package txnclient is the txn.Cluster of a node: it delivers the queries and steps of
// transactions, and reads from the node's own replicas where that saves a round trip.
package txnclient

import (
	"context"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/base/failpoint"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/node/router/delivery"
	"shardkv/node/router/overload"
)

// Sender is the part of router.Sender that transactions need.
type Sender interface {
	ReadReplica(ctx context.Context, node string, gid shard.GID, reads []group.Read) ([]group.ReadReply, error)
	Execute(ctx context.Context, node string, gid shard.GID, batches []machine.Batch) ([]machine.BatchReply, error)
}

// Querier is router.Querier.
type Querier interface {
	Query(ctx context.Context, node string, gid shard.GID, queries []txn.Query) ([]txn.Answer, error)
}

// Client reaches the groups for all transactions of a node.
type Client struct {
	dispatcher *delivery.Dispatcher
	sender     Sender
	querier    Querier
	hosts      func(shard.GID) bool
	version    func() version.Cluster
	caches     func() kv.DBSet
	queries    *delivery.Service[txn.Query, txn.Answer]
	steps      *delivery.Service[*txn.Step, machine.BatchReply]
}

// New returns a Client. hosts says whether this node has a replica of a group.
func New(d *delivery.Dispatcher, s Sender, q Querier, hosts func(shard.GID) bool, v func() version.Cluster, caches func() kv.DBSet) *Client {
	return &Client{d, s, q, hosts, v, caches, delivery.NewService(d, queryProtocol{d, q}), delivery.NewService(d, stepProtocol{d, s})}
}

// Cluster returns a txn.Cluster whose calls end with ctx. It is for one goroutine.
func (c *Client) Cluster(ctx context.Context) txn.Cluster { return &cluster{Client: c, ctx: ctx} }

type cluster struct {
	*Client
	ctx      context.Context
	caughtUp []shard.GID
}

func (c *cluster) Version() version.Cluster   { return c.version() }
func (c *cluster) Keys() shard.Map            { return c.dispatcher.Keys() }
func (c *cluster) Group(s shard.ID) shard.GID { return c.dispatcher.Serving(s) }

func (c *cluster) Query(queries []txn.Query) ([]txn.Answer, error) {
	answers := make([]txn.Answer, len(queries))
	var requests []delivery.Request[txn.Query]
	var remote []*txn.Answer
	for i, q := range queries {
		s, ok := q.Route(c.Keys()), false
		if answers[i], ok = c.queryLocally(q, s); !ok {
			requests = append(requests, delivery.Request[txn.Query]{Body: q, Shard: s, Group: q.Group, Size: q.Size(), Alone: q.Waits(), Once: !q.Retry, Class: overload.Queries})
			remote = append(remote, &answers[i])
		}
	}
	for i, out := range c.queries.Deliver(c.ctx, requests...) {
		if !out.Final {
			return nil, failure(out.Why)
		}
		*remote[i] = out.Answer
	}
	return answers, nil
}

func (c *cluster) Send(steps []txn.Step) []error {
	if failpoint.Enabled && len(steps) > 0 {
		beforeStep(&steps[0])
	}
	requests, errs := make([]delivery.Request[*txn.Step], len(steps)), make([]error, len(steps))
	for i := range steps {
		writes := steps[i].Kind == txn.Prepare || steps[i].Kind == txn.Commit // the others clean up
		size := machine.StepBatch(&steps[i], false).Size()
		caches := c.filledCaches(&steps[i])
		requests[i] = delivery.Request[*txn.Step]{Body: &steps[i], Shard: steps[i].Shard, Size: size, Writes: writes, Caches: caches, Class: overload.WritesTo(caches)}
	}
	start := time.Now()
	for i, out := range c.steps.Deliver(c.ctx, requests...) {
		hasVerdict, err := out.Answer.StepOutcome(out.InDoubt)
		switch {
		case out.Final && hasVerdict:
			errs[i] = err
			steps[i].Answered(out.Answer.Replies, out.Answer.Clock, out.InDoubt)
			if e := steps[i].Execution; e != nil {
				e.Took = out.At.Sub(start).Seconds() * 1000
			}
		case out.InDoubt:
			errs[i] = txn.ErrInDoubt
		default:
			errs[i] = failure(out.Why)
		}
	}
	return errs
}

// filledCaches returns the caches in which a leader may have the step wait for eviction.
func (c *Client) filledCaches(s *txn.Step) kv.DBSet {
	caches := c.caches()
	if caches == (kv.DBSet{}) || s.Kind != txn.Commit && s.Kind != txn.Apply {
		return kv.DBSet{}
	}
	return caches.Intersect(s.Fills())
}

// beforeStep passes the failpoints between the phases of a distributed transaction.
func beforeStep(s *txn.Step) {
	switch {
	case s.Kind == txn.Commit && len(s.Participants) > 0:
		failpoint.Hit("txn.commit.before")
	case s.Kind == txn.Apply:
		failpoint.Hit("txn.apply.before")
	case s.Kind == txn.Forget:
		failpoint.Hit("txn.forget.before")
	}
}

// failure returns the error of a request that had no effect.
func failure(why delivery.Reason) error {
	if why.Cause == delivery.Closing {
		return txn.Refusal(why.Text())
	}
	return why.Err()
}
