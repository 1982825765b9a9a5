package router

import (
	"context"
	"sync/atomic"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/internal/budget"
	"shardkv/node/internal/deadline"
	"shardkv/node/router/internal/delivery"
)

// Options says how a pipeline is executed.
type Options struct {
	Redirect bool // answer -MOVED for keys led elsewhere
	ReadOnly bool // READONLY was sent: where this node has a replica, it answers reads; see Config.MaxStaleness
}

// mode says how the commands of a stretch are executed.
type mode struct {
	Options
	parts bool // they are parts of an admitted command: neither redirected nor refused
	async bool // the caller sends nothing itself, and so notices the end of its context at once
}

// Conn executes the commands of one client connection, in the order that
// doc.go gives them. It is used by one goroutine at a time.
type Conn struct {
	r        *Router
	lane     *lane              // for when none is idle
	pinned   *queue             // takes all writes, of a Conn that only fences
	doubts   []*doubt           // writes that got -TIMEOUT; see fence.go
	deadline *deadline.Deadline // of the present request
	writes   *budget.Lease      // of the present stretch
	replies  []kv.Reply
	from     int // the index in replies at which the present stretch begins
	shards   []shard.ID
	started  atomic.Pointer[kv.Reply] // by Start, until Finish
	floor    time.Time                // this connection's writes were all acknowledged by then
	failed   bool                     // a write of the present pipeline has failed
}

// Conn returns the place for a new connection.
func (r *Router) Conn() *Conn {
	return &Conn{r: r, lane: r.lanes[int(r.next.Add(1))%len(r.lanes)], deadline: deadline.New(r.timers), writes: r.cfg.Pending.Lease(nil)}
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
	return c.do(ctx, cmds, mode{Options: opt})
}

// spread executes a command over several shards: all of them beside each other, but
// an MGET in turns, so that one whose values are too many ends before all are here.
func (c *Conn) spread(cmd kv.Command, opt Options) kv.Reply {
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
		c.stretch(cmds[from:to], shards[from:to], replies[from:to], mode{Options: opt, parts: true})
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

// stretch executes commands of one shard each: those of one shard in their
// order, different shards beside each other.
func (c *Conn) stretch(cmds []kv.Command, shards []shard.ID, replies []kv.Reply, opt mode) {
	if len(cmds) == 0 {
		return
	}
	c.fence(c.deadline.Caller())
	w := c.begin(cmds, shards, opt)
	c.end(w, len(w.segs) == 0 || c.await(w, opt.async), replies)
	c.retryLocked(cmds, shards, replies, opt.Options)
}

// begin makes the segments of a stretch.
func (c *Conn) begin(cmds []kv.Command, shards []shard.ID, opt mode) *work {
	w := newWork(len(cmds), c.deadline.Notify())
	w.call.r = c.r
	w.call.until = c.deadline.At()
	w.call.replies = budget.From(c.deadline.Caller())
	overload := c.admitWrites(w, cmds, shards, opt)
	for i := range cmds {
		o := &w.ops[i]
		o.cmd = cmds[i]
		if overload != nil && o.cmd.IsWrite() {
			o.reply = kv.ErrorOf(overload).Reply()
			continue
		}
		if refusal, ok := c.refuse(o, shards[i], opt); ok {
			o.reply = refusal
			continue
		}
		o.hot = c.r.record(o.cmd, shards[i])
		w.link(o, shards[i], len(cmds) == 1, opt.ReadOnly)
	}
	w.call.left = len(w.segs)
	return w
}

// end gives each command of a stretch its reply, also if its segments are not finished.
func (c *Conn) end(w *work, finished bool, replies []kv.Reply) {
	if !finished {
		c.expire(w)
	}
	c.writes.Release()
	c.leaveWindows(w)
	w.call.replies.Shrink(w.spare)
	w.spare = 0
	for i := range replies {
		replies[i] = w.ops[i].reply
	}
	if w.wrote {
		c.floor = time.Now()
	}
	if finished {
		w.recycle() // else a batch may still hold some of it
	}
}

// halve reads an MGET whose values are too many for one reply: as a transaction, or
// before cluster version 2 in two pieces.
func (c *Conn) halve(cmd kv.Command, id shard.ID, refusal kv.Reply, opt Options) kv.Reply {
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
		c.stretch([]kv.Command{{Op: cmd.Op, Args: args}}, []shard.ID{id}, reply[:], mode{Options: opt, parts: true})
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

// refuse answers what is not even tried.
func (c *Conn) refuse(o *op, id shard.ID, opt mode) (kv.Reply, bool) {
	if opt.parts {
		return kv.Reply{}, false
	}
	r := c.r
	if opt.Redirect {
		replica := opt.ReadOnly && !o.cmd.IsWrite() && r.cfg.Table.Hosts(r.dispatcher.Owner(id))
		if client := r.ledElsewhere(id); client != "" && !replica && len(o.cmd.Keys()) > 0 {
			return movedReply(o.cmd.Keys()[0], client), true
		}
	}
	return kv.Reply{}, false
}

// await submits the segments in their turn until all are finished; false if
// the time is up before.
func (c *Conn) await(w *work, async bool) bool {
	left := 1
	for !c.deadline.Expired() {
		c.submit(w)
		inline := c.send(w, async)
		c.readLarge(w)
		if w.ready, left = w.call.take(w.ready[:0]); left == 0 {
			return true
		}
		if inline || len(w.ready) > 0 {
			continue
		}
		<-c.deadline.Notify()
		w.ready, left = w.call.take(w.ready[:0])
		if left == 0 {
			return true
		}
	}
	_, left = w.call.take(nil)
	return left == 0
}

// submit puts the segments whose turn has come into their outboxes.
func (c *Conn) submit(w *work) {
	w.touched = w.touched[:0]
	w.ready, w.held = append(w.ready, w.held...), nil
	for _, s := range w.ready {
		if c.unfenced(s.shard) {
			w.held = append(w.held, s)
			continue
		}
		if s.locked.Load() {
			c.r.refuseRead(s, lockedReply) // writes too: none has left
			continue
		}
		s.submitted = true
		switch {
		case s.write:
			w.touch(touch{c.queue(s.shard).submit(s), writing})
		case s.room != 0:
			w.large = append(w.large, s)
		case s.readOnly && c.r.cfg.MaxStaleness > 0:
			w.stale = append(w.stale, s)
		default:
			w.touch(c.r.routeRead(s))
		}
	}
	for _, s := range c.r.readStale(w.stale, c.floor) {
		w.touch(c.r.routeRead(s))
	}
	w.stale = w.stale[:0]
}

// send has them sent. If they all go to one group, and there is time for it, this goroutine,
// which would wait anyway, does that itself (inline): it costs no hand-over. That message
// ends with the pipeline's time, which must be enough for the other clients' commands in it.
func (c *Conn) send(w *work, async bool) (inline bool) {
	if len(w.touched) == 1 && !async && time.Until(w.call.until) >= c.r.cfg.Timeout*3/4 {
		return w.touched[0].outbox.runOnce(w.touched[0].kind, w.call.until)
	}
	w.kick()
	return false
}

// expire answers everything that has no outcome.
func (c *Conn) expire(w *work) {
	for i := range w.segs {
		s := &w.segs[i]
		switch {
		case !s.submitted:
			c.refuseAll(s)
		case s.write:
			if unknown := s.queue.abandon(s); unknown {
				c.doubtBatch(s.queue)
			}
		default:
			c.r.dropRead(s)
		}
	}
}

// refuseAll answers commands whose turn did not come.
func (c *Conn) refuseAll(s *segment) {
	reply := delivery.Reason{}.Reply()
	if c.unfenced(s.shard) {
		reply = kv.ErrorOf(errUnfenced).Reply()
	}
	for _, o := range s.ops {
		o.reply = reply
	}
}
