package router

import (
	"context"
	"sync/atomic"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/internal/deadline"
	"shardkv/node/router/internal/lanes"
)

// Options says how a pipeline is executed.
type Options struct {
	Redirect bool // answer -MOVED for keys led elsewhere
	ReadOnly bool // READONLY was sent: where this node has a replica, it answers reads; see Config.MaxStaleness
}

func (o Options) forLanes() lanes.Options {
	return lanes.Options{Redirect: o.Redirect, ReadOnly: o.ReadOnly}
}

// Conn executes the commands of one client connection, in the order that
// doc.go gives them. It is used by one goroutine at a time.
type Conn struct {
	r        *Router
	lanes    *lanes.Conn
	doubts   []*doubt           // writes that got -TIMEOUT; see fence.go
	deadline *deadline.Deadline // of the present request
	replies  []kv.Reply
	from     int // the index in replies at which the present round begins
	shards   []shard.ID
	started  atomic.Pointer[kv.Reply] // by Start, until Finish
	failed   bool                     // a write of the present pipeline has failed
}

// Conn returns the place for a new connection.
func (r *Router) Conn() *Conn {
	c := &Conn{r: r, deadline: deadline.New(r.timers)}
	c.lanes = r.lanes.Conn(c.deadline, c.unfenced)
	return c
}

// Close ends the use of the Conn.
func (c *Conn) Close() {
	c.deadline.Stop()
	c.replies = nil
}

// Do executes a pipeline and returns one reply per command, valid until the
// next Do or EndPipeline. It returns within the timeout, and gives nothing up before seven
// eighths of it. If ctx ends before, what has no outcome by then is answered as if
// its time were up. From cluster version 2 on, the time starts anew at each command that
// waits for earlier ones.
func (c *Conn) Do(ctx context.Context, cmds []kv.Command, opt Options) []kv.Reply {
	defer c.r.observe(len(cmds), time.Now())
	return c.do(ctx, cmds, opt.forLanes())
}

// spread executes a command over several shards: all of them beside each other, but
// an MGET in turns, so that one whose values are too many ends before all are here.
func (c *Conn) spread(cmd kv.Command, opt lanes.Options) kv.Reply {
	if !cmd.Splittable() {
		return kv.ErrorReply(textCrossSlot)
	}
	parts := cmd.Split(c.r.cfg.Shards)
	cmds, shards, replies := make([]kv.Command, len(parts)), make([]shard.ID, len(parts)), make([]kv.Reply, len(parts))
	for i, p := range parts {
		cmds[i], shards[i] = p.Command, p.Shard
	}
	most := len(cmd.Args)
	if cmd.ValuePerKey() {
		most = mgetTurn
	}
	size, failed := 0, false
	for from, to := 0, 0; from < len(cmds) && !failed; from = to {
		for keys := 0; to < len(cmds) && (to == from || keys+len(cmds[to].Args) <= most); to++ {
			keys += len(cmds[to].Args)
		}
		c.round(cmds[from:to], shards[from:to], replies[from:to], lanes.Options{ReadOnly: opt.ReadOnly, Admitted: true})
		for _, p := range replies[from:to] {
			size += p.Size()
			failed = failed || p.Kind == kv.Error
		}
		if size > MaxMerged {
			return kv.ErrorReply(textMerged)
		}
	}
	return kv.Merge(cmd, parts, replies)
}

// round executes commands of one shard each: those of one shard in their
// order, different shards beside each other.
func (c *Conn) round(cmds []kv.Command, shards []shard.ID, replies []kv.Reply, opt lanes.Options) {
	if len(cmds) == 0 {
		return
	}
	c.fence(c.deadline.Caller())
	c.send(cmds, shards, replies, opt)
	c.retryLocked(cmds, shards, replies, opt)
}

// halve reads an MGET whose values are too many for one reply: as a transaction, or
// before cluster version 2 in two pieces.
func (c *Conn) halve(cmd kv.Command, id shard.ID, refusal kv.Reply, opt lanes.Options) kv.Reply {
	if c.r.txnVersion() >= version.V2 {
		return c.atomically(cmd)
	}
	n := len(cmd.Args) / 2
	if n == 0 {
		return refusal
	}
	whole := kv.Reply{Kind: kv.Array}
	size := 0
	for _, args := range [][][]byte{cmd.Args[:n], cmd.Args[n:]} {
		var reply [1]kv.Reply
		c.round([]kv.Command{{Op: cmd.Op, Args: args}}, []shard.ID{id}, reply[:], lanes.Options{ReadOnly: opt.ReadOnly, Admitted: true})
		size += reply[0].Size()
		switch {
		case reply[0].Kind == kv.Error:
			return reply[0]
		case size > MaxMerged:
			return kv.ErrorReply(textMerged)
		}
		whole.Items = append(whole.Items, reply[0].Items...)
	}
	return whole
}

// send runs commands on the lanes, which may hand them back, and notes the batches in doubt.
func (c *Conn) send(cmds []kv.Command, shards []shard.ID, replies []kv.Reply, opt lanes.Options) {
	for _, batch := range c.lanes.Run(cmds, shards, replies, opt) {
		c.doubtBatch(batch)
	}
}
