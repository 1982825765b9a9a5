package lanes

import (
	"context"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/local/budget"
	"shardkv/node/router/deadline"
	"shardkv/node/router/delivery"
	"shardkv/node/router/doubts"
	"shardkv/node/router/reads"
	"shardkv/node/router/segment"
)

// Options says how a round is executed.
type Options struct {
	Redirect bool // Config.Redirect may answer its commands
	ReadOnly bool // this node's replicas answer reads; see reads.Config.MaxStaleness
	Ordered  bool // its commands are on one shard, or are reads of one group, and run in their order
	Async    bool // the caller sends nothing itself, and so notices the end of its context at once
}

// Conn runs the rounds of one client connection. It is used by one goroutine at a time.
type Conn struct {
	set      *Set
	deadline *deadline.Deadline
	doubts   *doubts.Conn  // nil for a Conn that only fences
	lane     int           // for when none is idle
	pinned   *queue        // takes all writes, of a Conn that only fences
	writes   *budget.Lease // of the present round
	home     shard.ID      // of that lease; see TakeMemory
	noMemory error         // likewise
	floor    time.Time     // this connection's writes were all acknowledged by then
}

// Conn returns a Conn whose rounds end at d. Their commands wait for the writes that doubts knows, and add their own.
func (set *Set) Conn(d *deadline.Deadline, doubts *doubts.Conn) *Conn {
	lane := int(set.next.Add(1)) % set.cfg.Lanes
	return &Conn{set: set, deadline: d, doubts: doubts, lane: lane, writes: set.cfg.Pending.Lease(nil)}
}

// Wrote notes the end of a request with writes, which stale reads must show from now on.
func (c *Conn) Wrote() { c.floor = time.Now() }

// Run executes a round: cmds[i] on shards[i], those of one shard in their order, and different
// shards side by side. It fills in every reply by the deadline.
func (c *Conn) Run(cmds []kv.Command, shards []shard.ID, replies []kv.Reply, opt Options) {
	c.complete(c.begin(cmds, shards, opt), replies, opt.Async)
}

// complete executes the segments of a round, and ends it.
func (c *Conn) complete(r *roundState, replies []kv.Reply, async bool) {
	finished := len(r.segs) == 0 || c.await(r, async)
	if !finished {
		c.expire(r)
	} else if c.writes.Held() > budget.WriteAllowance {
		c.set.plainOutbox(c.set.dispatcher.Serving(c.home)).written.Add(1)
		c.set.written.Add(1)
	}
	c.end(r, replies)
	if finished {
		r.recycle() // else a batch may still hold some of it
	}
}

func (c *Conn) newRound(cmds []kv.Command) *roundState {
	r := c.newReadRound()
	r.class = c.set.classOf(cmds)
	return r
}

func (c *Conn) newReadRound() *roundState {
	r := roundStates.Get().(*roundState)
	r.call.Notify = c.deadline.Notify()
	r.call.Until = c.deadline.At()
	r.call.Caller = c.deadline.Caller()
	r.call.Replies = budget.From(c.deadline.Caller())
	return r
}

// begin makes the segments of a round.
func (c *Conn) begin(cmds []kv.Command, shards []shard.ID, opt Options) *roundState {
	r := c.newRound(cmds)
	r.allocate(len(cmds))
	for i := range cmds {
		o := &r.ops[i]
		o.Cmd = cmds[i]
		o.Shard = shards[i]
		if c.noMemory != nil && o.Cmd.IsWrite() {
			o.Reply = kv.ErrorOf(c.noMemory).Reply()
			continue
		}
		if opt.Redirect {
			if moved, ok := c.set.cfg.Redirect(o.Cmd, shards[i], opt.ReadOnly); ok {
				o.Reply = moved
				continue
			}
		}
		hot := c.set.cfg.Record(o.Cmd, shards[i])
		behind := shards[i]
		if opt.Ordered {
			behind = shards[0]
		}
		r.link(o, behind, len(cmds) == 1, segment.ReadState{ReadOnly: opt.ReadOnly, Hot: hot})
	}
	return r
}

// await submits the segments in their turn until all are finished; false if
// the time is up before.
func (c *Conn) await(r *roundState, async bool) bool {
	left := 1
	for !c.deadline.Expired() {
		c.submit(r)
		inline := c.send(r, async)
		c.readLarge(r)
		r.ready, left = r.call.Take(r.ready[:0])
		if left == 0 {
			return true
		}
		if inline || len(r.ready) > 0 {
			continue
		}
		<-c.deadline.Notify()
		r.ready, left = r.call.Take(r.ready[:0])
		if left == 0 {
			return true
		}
	}
	_, left = r.call.Take(nil)
	return left == 0
}

// submit puts the segments whose turn has come into their outboxes.
func (c *Conn) submit(r *roundState) {
	r.targets = r.targets[:0]
	r.inWave = false
	r.ready, r.held = append(r.ready, r.held...), nil
	now := time.Now()
	for _, s := range r.ready {
		if c.mustWait(s) != nil {
			r.held = append(r.held, s)
			continue
		}
		if s.Locked.Load() {
			s.RefuseRest(lockedReply)
			continue
		}
		s.Submitted = true
		s.QueuedAt = now
		if s.Write {
			r.addWrites(c.chooseQueue(s, r.class).submit(s))
			continue
		}
		switch route, q := c.set.reads.Submit(s); route {
		case reads.Alone:
			r.large = append(r.large, s)
		case reads.Unconfirmed:
			r.stale = append(r.stale, s)
		default:
			r.addReads(q)
		}
	}
	for _, s := range c.set.reads.ReadStale(r.stale, c.floor) {
		r.addReads(c.set.reads.Reroute(s))
	}
	r.stale = r.stale[:0]
}

// mustWait returns why a segment may not be submitted yet, or nil.
func (c *Conn) mustWait(s *segment.Segment) error {
	if c.pinned != nil || c.doubts.Clear() { // A fence waits for no other.
		return nil
	}
	for _, o := range s.Ops {
		if err := c.doubts.Check(s.Shard, &o.Cmd); err != nil {
			return err
		}
	}
	return nil
}

// send has the round's targets sent, and says whether this goroutine did that itself (see segment.Sender).
// It does if there is only one target, and most of its time is left. The message ends with this
// client's deadline, which must be late enough for the other clients' commands in it.
func (c *Conn) send(r *roundState, async bool) (inline bool) {
	if r.inWave {
		c.set.reads.Enter(&r.client)
	}
	if len(r.targets) == 1 && !async && time.Until(r.call.Until) >= c.set.cfg.Timeout*3/4 {
		if !r.targets[0].Claim() {
			return false
		}
		r.targets[0].SendOnce(segment.Sender{Until: c.deadline.SharedAt()})
		return true
	}
	r.kick()
	return false
}

// expire answers everything that has no outcome.
func (c *Conn) expire(r *roundState) {
	for i := range r.segs {
		s := &r.segs[i]
		switch {
		case !s.Submitted:
			c.refuseAll(s)
		case s.Write:
			q := c.chosenQueue(s, r.class)
			if seq, unknown := q.abandon(s); unknown && c.pinned == nil {
				c.doubts.Add(r.shardsOf(s), func(ctx context.Context) bool { return q.fence(ctx, seq) })
			}
		default:
			s.Expire(c.set.dispatcher.Explain)
		}
	}
}

// refuseAll answers commands that were never submitted.
func (c *Conn) refuseAll(s *segment.Segment) {
	reply := delivery.Reason{}.Reply()
	if err := c.mustWait(s); err != nil {
		reply = kv.ErrorOf(err).Reply()
	}
	for _, o := range s.Ops {
		o.Reply = reply
	}
}

// end gives each command of a round its reply, also if its segments are not finished.
func (c *Conn) end(r *roundState, replies []kv.Reply) {
	r.client.Leave()
	c.writes.Release()
	c.noMemory = nil
	r.call.Replies.Shrink(r.spare)
	r.spare = 0
	for i := range replies {
		replies[i] = r.ops[i].Reply
	}
}
