package router

import (
	"context"
	"errors"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/local/budget"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/deadline"
	"shardkv/node/router/delivery"
	"shardkv/node/router/overload"
)

var (
	errLeft     = kv.NewError(kv.Unavailable, "TRYAGAIN not executed, because the client has hung up or the node is stopping")
	errKeepTurn = errors.New("the next request takes the turn")
)

// request is what serve must know of a round, a wide batch, a transaction or a flush. Its weight
// by group is in Conn.ticket, where the functions of weight.go have put it.
type request struct {
	writes bool
	// timeout is the time of a way that takes it from its context. With 0, the way uses Conn.deadline, which has begun.
	timeout time.Duration
	// memory is what its writes take on the lanes, in bytes. The wait for that watches the group of home.
	memory int
	home   shard.ID
}

// serve runs one request of a connection. It is the only caller of the gates, and DESIGN.md lists where
// else a request can wait. The way asks Conn.doubts before it uses a key, so that other shards go on.
//
// A way that is refused leaves its turn to the next, which does not queue again.
func (c *Conn) serve(ctx context.Context, r request, way func(context.Context) error) error {
	c.doubts.Arrive(ctx)
	budget.From(ctx).Observe(&c.ticket)
	err := c.awaitTurn(ctx, r)
	if err == nil && r.memory > 0 {
		c.lanes.TakeMemory(r.memory, r.home, &c.ticket)
	}
	if err == nil {
		c.served = true
		c.ticket.Begun = true
		err = runInTime(ctx, r.timeout, way)
	}
	if err == coordinator.ErrNotWide || err == coordinator.ErrNotForwarded || err == errKeepTurn {
		return err
	}
	if r.writes {
		c.lanes.Wrote()
		c.noteWrite(err)
	}
	c.noteDoubt(err)
	c.ticket.Leave()
	return err
}

// awaitTurn passes the gates. The wait does not count as the request's time. One whose time is
// up needs no turn, since it sends nothing.
func (c *Conn) awaitTurn(ctx context.Context, r request) error {
	gates, timeHasBegun := c.r.Gates(), r.timeout == 0
	c.ticket.SetCaller(ctx)
	if gates.TryEnter(&c.ticket) || timeHasBegun && c.deadline.Expired() {
		return nil
	}
	c.doubts.Queue(ctx)
	gid, ok := gates.Enter(ctx, &c.ticket)
	if ok {
		c.doubts.Dequeue()
	}
	switch {
	case ctx.Err() == context.Canceled:
		return errLeft
	case !ok && c.r.dispatcher.Leaderless(gid):
		return delivery.Reason{Cause: delivery.NoLeader, Group: gid}.Err()
	case !ok:
		return delivery.Reason{Cause: delivery.Overloaded, Group: gid}.Err()
	case timeHasBegun:
		c.deadline.Restart()
	}
	return nil
}

func runInTime(ctx context.Context, timeout time.Duration, way func(context.Context) error) error {
	if timeout == 0 {
		return way(ctx)
	}
	timed := deadline.WithTimeout(ctx, timeout)
	defer timed.Stop()
	return way(timed)
}

// noteDoubt has the commit of a transaction fenced, if its error says that it is in doubt.
func (c *Conn) noteDoubt(err error) {
	if commit, ok := errors.AsType[*txn.Doubt](err); ok {
		r := c.r
		c.doubts.Add(commit.Shards, func(ctx context.Context) bool { return commit.Fence(r.cluster(ctx)) == nil })
	}
}

// JoinCrowd says whether the connection may be that of a client which has just hung up under overload.
// AwaitCrowd must then follow, before its commands are parsed.
func (c *Conn) JoinCrowd() bool { return !c.served && c.r.Gates().JoinCrowd(&c.ticket) }

// AwaitCrowd waits for a turn, and leaves it to the connection's next request.
func (c *Conn) AwaitCrowd(ctx context.Context) {
	_ = c.serve(ctx, request{timeout: c.r.cfg.Timeout}, func(context.Context) error { return errKeepTurn })
	c.ticket.SetCaller(context.Background()) // ctx ends with this wait.
}

// Gates returns what limits the work of this router's connections.
func (r *Router) Gates() *overload.Controller { return r.dispatcher.Gates() }

// Abandon says that the client has closed its connection; see doubts.Conn.Abandon.
func (c *Conn) Abandon(keys func() []kv.Key, flush bool) (ended func()) {
	return c.doubts.Abandon(keys, flush)
}
