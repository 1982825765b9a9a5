package router

import (
	"context"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wave"
	"shardkv/node/router/deadline"
	"shardkv/node/router/doubts"
	"shardkv/node/router/lanes"
	"shardkv/node/router/overload"
)

// Options says how a pipeline is executed.
type Options struct {
	Redirect bool // answer -MOVED for keys led elsewhere
	ReadOnly bool // READONLY was sent: where this node has a replica, it answers reads; see Config.MaxStaleness
	Ordered  bool // the commands take effect in their order, and not only those of one shard; not with Redirect
}

func (o Options) forLanes() lanes.Options {
	return lanes.Options{Redirect: o.Redirect, ReadOnly: o.ReadOnly, Ordered: o.Ordered}
}

// Conn executes the commands of one client connection, in the order that
// doc.go gives them. It is used by one goroutine at a time.
type Conn struct {
	r        *Router
	lanes    *lanes.Conn
	doubts   *doubts.Conn
	deadline *deadline.Deadline // of the present request
	replies  []kv.Reply
	shards   []shard.ID
	failure  error           // of a write of the present pipeline; see failure.go
	ticket   overload.Ticket // of the present request; see serve.go
	served   bool            // any request has had its turn

	spanningReads wave.Backoff // A client whose keys are always busy or large goes straight to transactions.
	orderedReads  wave.Backoff // Its ordered reads go group by group.
}

// Conn returns the place for a new connection.
func (r *Router) Conn() *Conn {
	c := &Conn{r: r, deadline: deadline.New(r.timers)}
	c.doubts = r.doubts.Conn(c.deadline.Notify())
	c.lanes = r.lanes.Conn(c.deadline, c.doubts)
	return c
}

// Close ends the use of the Conn.
func (c *Conn) Close() {
	c.doubts.Close()
	c.ticket.Leave()
	c.deadline.Stop()
	c.replies = nil
}

// Do executes a pipeline and returns one reply per command, valid until the
// next Do. It returns within the timeout, and gives nothing up before seven
// eighths of it. If ctx ends before, what has no outcome by then is answered as if
// its time were up. The time starts anew at each command that
// waits for earlier ones, and in an ordered pipeline it does so once even if it was up.
// A wait for a turn in a busy group does not count.
func (c *Conn) Do(ctx context.Context, cmds []kv.Command, opt Options) []kv.Reply {
	defer c.r.observe(len(cmds), time.Now())
	return c.do(ctx, cmds, opt.forLanes())
}

// ofPieces is the position of a round whose commands are the pieces of one command.
const ofPieces = -1

// round executes commands of one shard each: those of one shard in their
// order, different shards beside each other. from is their position in the pipeline.
func (c *Conn) round(from int, cmds []kv.Command, shards []shard.ID, replies []kv.Reply, opt lanes.Options) {
	c.send(cmds, shards, replies, opt)
	c.fallBack(from, cmds, shards, replies, opt)
}

// send runs commands on the lanes, which may hand them back.
func (c *Conn) send(cmds []kv.Command, shards []shard.ID, replies []kv.Reply, opt lanes.Options) {
	c.lanes.Run(cmds, shards, replies, opt)
	c.r.countBatched(cmds, replies)
}
