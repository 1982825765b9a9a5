package lanes

import (
	"slices"
	"sync"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/delivery"
	"shardkv/node/router/segment"
)

// Where a write is.
const (
	waiting   segment.OpState = iota // in no attempt
	flying                           // in a batch that is on its way or in doubt
	done                             // answered
	abandoned                        // answered -TIMEOUT while in a batch
)

// isLate says whether a write is no longer worth a message, because its deadline is before cutoff or
// its client has hung up.
func isLate(o *segment.Op, cutoff time.Time) bool {
	return !o.Seg.Call.Until.After(cutoff) || o.Seg.Call.Caller.Err() != nil
}

// queueState says who will look at a queue next.
type queueState uint8

const (
	idle     queueState = iota // nobody: there is nothing to do
	routed                     // the outbox or the pacer that it lies in
	onTheWay                   // whoever sends its batch
)

// queue is what a lane has to do on one shard. It executes each write once at most.
//
// A message can be lost before or after its group has executed it, and the sender cannot tell which.
// So each batch has the lane's next sequence number, and the shard's dedup table keeps the lane's last
// number with its replies. The group executes a batch with a higher number, answers one with that
// number from the table, and refuses a lower one. The table moves with its shard. One row for each
// lane is enough, because a queue has only one batch under way. Later writes wait, and form the next.
//
// An attempt ends in one of three ways:
//
//   - It is answered. The writes get their replies, and the next batch has the next number.
//   - It is refused, and so was certainly not executed. The batch is taken apart, and the next
//     attempt may have other writes under the same number.
//   - It is in doubt. From then on the batch is repeated with the same number, stamp and length,
//     because the replies in the table may be those of any copy. A later refusal says nothing about
//     the earlier copy, so the writes end only with their replies or with -TIMEOUT.
//
// The table forgets a lane after shard.LaneTTL. The stamp of a batch lets the group refuse a copy
// that is so old that its row may be gone (stamp.go).
type queue struct {
	set   *Set
	lane  shard.Lane
	shard shard.ID
	class class

	mu        sync.Mutex
	state     queueState
	waiting   []*segment.Op // in no batch, in order
	batch     []*segment.Op // of the attempt on its way, or of the batch in doubt
	commands  []kv.Command  // what batch was sent as
	weight    int           // of batch
	inDoubt   bool          // an attempt of batch may have been executed: its boundaries are frozen
	seq       uint64        // number of the batch, or of the next one
	logged    uint64        // the highest number that the group is known to have logged
	stamp     int64
	flight    uint64          // number of the attempt; what is said of an earlier one counts no more
	attempts  int             // refused or doubtful ones in a row
	reason    delivery.Reason // of the last refusal
	retriedAt time.Time       // when an attempt last followed a failed one
}

// isIdle says whether a write would leave at once, unless another comes first.
func (q *queue) isIdle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.state == idle
}

// submit appends the writes of a segment. If nobody is at work on the queue it
// goes to the outbox of its group, which is returned.
func (q *queue) submit(s *segment.Segment) *writeOutbox {
	q.mu.Lock()
	q.waiting = append(q.waiting, s.Ops...)
	start := q.state == idle
	if start {
		q.state = routed
	}
	q.mu.Unlock()
	if !start {
		return nil
	}
	return q.set.routeWrite(q)
}

// routeWrite puts a queue into the outbox of the group that serves its shard now;
// nil if there is none, then it is looked at again later.
func (set *Set) routeWrite(q *queue) *writeOutbox {
	gid := set.dispatcher.Serving(q.shard)
	if gid == 0 {
		set.hold(q, delivery.Reason{Cause: delivery.NoOwner, Shard: q.shard})
		return nil
	}
	if set.dispatcher.Leaderless(gid) { // In a batch, a write whose time ends would get -TIMEOUT.
		set.dispatcher.Search(q.shard, gid)
		set.hold(q, delivery.Reason{Cause: delivery.NoLeader, Group: gid, Shard: q.shard})
		return nil
	}
	o := set.writeOutbox(gid, q.class)
	o.writes.Put(q)
	return o
}

// hold pauses a queue that has nowhere to go.
func (set *Set) hold(q *queue, why delivery.Reason) {
	if q.noteHeld(why) {
		set.pause(q)
	}
}

// noteHeld returns false if nothing waits.
func (q *queue) noteHeld(why delivery.Reason) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 && !q.inDoubt {
		q.state = idle
		return false
	}
	q.reason = why
	q.attempts++
	return true
}

// pause has a queue that is routed looked at again later.
func (set *Set) pause(q *queue) {
	q.mu.Lock()
	attempts := q.attempts
	q.mu.Unlock()
	set.dispatcher.Retry(q, attempts)
}

// Route implements delivery.Item.
func (q *queue) Route() delivery.Kicker {
	if o := q.set.routeWrite(q); o != nil {
		return o
	}
	return nil
}

// attempt makes the batch of the next attempt for a message with some room
// left. full: it does not fit there.
func (q *queue) attempt(clock int64, m *writeMessage) (full bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.state != routed {
		return false
	}
	switch {
	case q.inDoubt:
		if !m.fits(len(q.batch), q.weight) {
			return true
		}
		q.blankAbandoned()
	case len(q.waiting) == 0:
		q.state = idle
		return false
	case !q.skipLate(m.cutoff):
		q.attempts++
		q.set.dispatcher.Retry(q, q.attempts)
		return false
	case !q.form(clock, m):
		return true
	}
	q.state = onTheWay
	q.flight++
	m.add(q, machine.Batch{
		Lane: q.lane, Seq: q.seq, Shard: q.shard, Stamp: q.stamp, InDoubt: q.inDoubt, Wide: q.isWide(), Commands: q.commands,
	})
	return false
}

// skipLate lets commands pass those that are late; false if there are only
// such. No connection's order changes, since each has one segment here at most.
func (q *queue) skipLate(cutoff time.Time) bool {
	late := slices.IndexFunc(q.waiting, func(o *segment.Op) bool { return !isLate(o, cutoff) })
	if late > 0 {
		q.waiting = slices.Concat(q.waiting[late:], q.waiting[:late])
	}
	return late >= 0
}

// form takes commands into a new batch; false if they are better off in the next message:
// what this one has no room for would wait for its answer.
func (q *queue) form(clock int64, m *writeMessage) bool {
	n, weight := 0, 0
	for n < len(q.waiting) {
		commands, more, alone := q.unit(n)
		late := isLate(q.waiting[n], m.cutoff) // it would make the whole message expire
		if n > 0 && (alone || late) {
			break
		}
		if !m.fits(n+commands, weight+more) {
			if m.commands > 0 {
				return false
			}
			break
		}
		n, weight = n+commands, weight+more
		if alone {
			break
		}
	}
	q.batch = append(q.batch[:0], q.waiting[:n]...)
	q.waiting = slices.Delete(q.waiting, 0, n) // clears the rest: an op keeps its whole pipeline alive
	q.commands = q.commands[:0]
	for _, o := range q.batch {
		o.State = flying
		q.commands = append(q.commands, o.Cmd)
	}
	q.weight, q.stamp = weight, clock
	return true
}

// next is what to do with a queue after an attempt.
type next uint8

const (
	rest  next = iota // nothing, or somebody else does
	again             // to the outbox at once
	pause             // to the outbox later
)

// answered is told the group's reply to an attempt.
func (q *queue) answered(flight uint64, gid shard.GID, p machine.BatchReply) next {
	q.mu.Lock()
	defer q.mu.Unlock()
	if flight != q.flight {
		return rest // given up meanwhile
	}
	switch {
	case p.Code == machine.OK && len(p.Replies) == len(q.batch):
		q.noteLogged(p.Replies)
		q.dropIfLarge(p.Replies)
		if slices.ContainsFunc(p.Replies, isDeferred) {
			return q.handBackRest(p.Replies)
		}
		for i, o := range q.batch {
			q.finish(o, p.Replies[i])
		}
		return q.goOn()
	case p.Code == machine.WrongGroup, p.Code == machine.Moving, p.Code == machine.Unsupported, p.Code == machine.Throttled:
		return q.refuse(delivery.ReasonOf(p.Code, gid, q.shard))
	case p.Code == machine.Locked:
		return q.handBack()
	case p.Code == machine.Expired && (!q.inDoubt || q.stamp == noStamp):
		// No attempt of this batch can have been executed, so the next gets a new stamp.
		return q.unsend(delivery.Reason{})
	case q.inDoubt, p.Code == machine.OK:
		// The group cannot tell any more what became of the batch, or its answer makes
		// no sense: the outcome will never be known.
		return q.finishAll(doubtReply)
	case p.Code == machine.Fenced:
		q.seq++
		return q.unsend(delivery.Reason{})
	default:
		return q.finishAll(delivery.ReasonOf(p.Code, gid, q.shard).Reply())
	}
}

// dropIfLarge frees the disk space of replies that have arrived. Otherwise each lane would keep its
// last ones in each shard for shard.LaneTTL.
func (q *queue) dropIfLarge(replies []kv.Reply) {
	if (kv.Reply{Items: replies}).Size() > smallReplies {
		q.set.cfg.DropReply(q.lane, q.seq, q.shard)
		q.seq++
	}
}

// refused is told that an attempt was certainly not executed, and why.
func (q *queue) refused(flight uint64, why delivery.Reason) next {
	q.mu.Lock()
	defer q.mu.Unlock()
	if flight != q.flight {
		return rest
	}
	why.Shard = q.shard
	return q.refuse(why)
}

// doubtful is told that an attempt may have been executed. The same batch is sent again,
// under the same number, until the group says what became of it.
func (q *queue) doubtful(flight uint64) next {
	q.mu.Lock()
	defer q.mu.Unlock()
	if flight != q.flight {
		return rest
	}
	q.inDoubt = true
	q.state = routed
	q.attempts++
	return pause
}

// refuse ends an attempt that had no effect. If the batch was in doubt before, it stays as
// it is: an earlier attempt may have been executed all the same.
func (q *queue) refuse(why delivery.Reason) next {
	if q.inDoubt {
		q.state, q.reason = routed, why
		q.attempts++
		return pause
	}
	return q.unsend(why)
}

// unsend takes a batch apart that was certainly not executed. Its commands become the first
// of those that wait, except what abandon has answered meanwhile.
func (q *queue) unsend(why delivery.Reason) next {
	back := make([]*segment.Op, 0, len(q.batch)+len(q.waiting))
	for _, o := range q.batch {
		if o.State == abandoned {
			continue
		}
		o.State = waiting
		back = append(back, o)
	}
	q.waiting = append(back, q.waiting...)
	q.drop()
	q.state, q.reason = routed, why
	q.attempts++
	if why.Cause == delivery.Late && q.attempts == 1 {
		return again
	}
	return pause
}

// drop forgets the batch. Its number is that of the next one, unless the caller counts on.
func (q *queue) drop() {
	clear(q.batch)
	clear(q.commands)
	q.batch, q.commands, q.inDoubt = q.batch[:0], q.commands[:0], false
	q.flight++
}

// finishAll gives every command of the batch the same reply and goes on to the next batch.
func (q *queue) finishAll(p kv.Reply) next {
	for _, o := range q.batch {
		q.finish(o, p)
	}
	return q.goOn()
}

// finish answers a command of the batch, unless it was given up.
func (q *queue) finish(o *segment.Op, p kv.Reply) {
	if o.State == abandoned {
		return
	}
	if o.Blanked {
		p = doubtReply
	}
	o.State = done
	o.Finish(p)
}

// goOn ends a batch of which every command is answered. What waits goes into the next one.
func (q *queue) goOn() next {
	q.drop()
	q.seq++
	q.attempts, q.reason = 0, delivery.Reason{}
	if len(q.waiting) == 0 {
		q.state = idle
		return rest
	}
	q.state = routed
	return again
}
