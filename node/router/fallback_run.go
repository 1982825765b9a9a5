package router

import (
	"bytes"
	"slices"
	"time"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/router/deadline"
	"shardkv/node/router/delivery"
	"shardkv/node/router/lanes"
	"shardkv/node/router/paging"
	"shardkv/node/router/segment"
)

const (
	longestRetryPause = 50 * time.Millisecond
	maxResentBytes    = 16 << 10
)

// errContended ends the transaction of deferred commands at its second attempt. Reserving
// a busy key for a long scan would hold up its other writers longer than a log entry does.
const errContended txn.Refusal = "TRYAGAIN the key changed during a large command"

// settlement takes the commands of a round along the ways that fallback.go chooses.
type settlement struct {
	c       *Conn
	opt     lanes.Options
	from    int // see Conn.round
	cmds    []kv.Command
	shards  []shard.ID
	replies []kv.Reply

	perTransaction int           // commands at most; 1 once a transaction of several has failed
	costly         kv.Command    // the last deferred one that did not fit a transaction
	pause          time.Duration // before the present command is next sent alone
	transacted     bool          // the last transaction answered all that waited in its shard
}

// fallBack gives each command of a round its final reply, in order.
func (c *Conn) fallBack(from int, cmds []kv.Command, shards []shard.ID, replies []kv.Reply, opt lanes.Options) {
	f := settlement{c: c, opt: opt, from: from, cmds: cmds, shards: shards, replies: replies, perTransaction: segment.MaxBatchCommands}
	for i := range cmds {
		if replies[i].Kind != kv.Error {
			continue
		}
		if err := c.Refusal(cmds[i], opt.Ordered); err != nil && lanes.HandedBack(replies[i]) {
			replies[i] = kv.ErrorOf(err).Reply()
			continue
		}
		f.settle(i)
		if from != ofPieces {
			c.noteReply(cmds[i], replies[i]) // A later command may write this reply before the round ends.
		}
	}
}

// settle tries a command until it has a reply or its time is up. The later ones of its shard go
// with it where they can.
func (f *settlement) settle(i int) {
	s, began := f.subject(i), time.Now()
	last, out := try{way: inBatch}, outcome{reply: f.replies[i]}
	if out.reply.Code() == kv.Deferred {
		out.alike = f.countAlike(i)
	}
	f.pause = delivery.FirstPause
	for {
		next := nextTry(s, last, out)
		next.timing.apply(f.c.deadline, began)
		if out.err != nil {
			f.noteFailure(i, out, next)
		}
		if next.way == answer || next.why.handedBack() && f.c.deadline.Expired() {
			return
		}
		last, out = next, f.run(i, s, next)
	}
}

func (f *settlement) subject(i int) subject {
	c, cmd := f.c, f.cmds[i]
	takesPages := c.r.cfg.Pages != nil && paging.From(c.deadline.Caller()) != nil
	return subject{cmd: cmd, takesPages: takesPages, costly: alike(cmd, f.costly), mayResend: f.mayResend(i)}
}

// mayResend says whether a command's refusal is older than a transaction, so that its key may be free.
// Those that wait with it must be small writes, which need one batch and no new admission.
func (f *settlement) mayResend(i int) bool {
	if !f.transacted || f.replies[i].Code() != kv.Locked {
		return false
	}
	if f.c.doubts.Any() {
		return false // a new batch must not overtake a write in doubt
	}
	_, cmds := f.unanswered(i)
	size := 0
	for _, cmd := range cmds {
		size += cmd.Size()
		if !cmd.IsWrite() || size > maxResentBytes {
			return false
		}
	}
	return true
}

// countAlike counts the unanswered commands with the op and keys of one.
func (f *settlement) countAlike(i int) int {
	_, cmds := f.unanswered(i)
	return len(slices.DeleteFunc(cmds, func(c kv.Command) bool { return !alike(c, f.cmds[i]) }))
}

func alike(a, b kv.Command) bool {
	return a.Op == b.Op && slices.EqualFunc(a.Keys(), b.Keys(), bytes.Equal)
}

func (t timing) apply(d *deadline.Deadline, began time.Time) {
	switch t {
	case progress:
		d.Progress()
	case waiting:
		d.Waiting(began)
	case restart:
		d.Restart()
	}
}

// noteFailure answers all commands of a failed transaction, or keeps later ones from failing alike.
func (f *settlement) noteFailure(i int, out outcome, next try) {
	switch {
	case !next.why.handedBack():
		at, _ := f.unanswered(i)
		for _, j := range at[:out.commands] {
			f.replies[j] = out.reply
		}
	case next.why == overBudget:
		f.costly = f.cmds[i]
	case out.commands > 1:
		f.perTransaction = 1
	}
}

// unanswered returns a command and the later ones of its shard that were handed back and may still run, with their indexes.
func (f *settlement) unanswered(i int) (at []int, cmds []kv.Command) {
	for j := i; j < len(f.cmds) && len(at) < segment.MaxBatchCommands; j++ {
		if f.shards[j] == f.shards[i] && lanes.HandedBack(f.replies[j]) && (j == i || f.c.Refusal(f.cmds[j], f.opt.Ordered) == nil) {
			at = append(at, j)
			cmds = append(cmds, f.cmds[j])
		}
	}
	return at, cmds
}

// run makes one try, and stores the replies that it yields.
func (f *settlement) run(i int, s subject, a try) outcome {
	if (a.way == inTransaction || a.why == locked) && f.from != ofPieces {
		f.c.writeEarlier(f.from + i)
	}
	if !a.why.handedBack() {
		f.replies[i] = f.readAgain(i, a.way)
		return outcome{reply: f.replies[i]}
	}
	at, cmds := f.unanswered(i)
	out := outcome{alike: f.countAlike(i)}
	for _, j := range at {
		if a.why.deferred() {
			f.replies[j] = kv.SkippedReply // it has met no lock, if this try leaves it out
		}
	}
	var replies []kv.Reply
	switch a.way {
	case alone:
		return outcome{reply: f.sendAlone(i, s)}
	case bySearch:
		return outcome{reply: f.search(i)}
	case inBatch:
		replies = f.send(cmds, f.shards[i])
	case inTransaction:
		replies, out.commands, out.err = f.transact(cmds, a.why)
	}
	if out.err != nil {
		out.reply = kv.ErrorOf(out.err).Reply()
		return out
	}
	for n, reply := range replies {
		f.replies[at[n]] = reply
	}
	out.reply = replies[0]
	return out
}

func (f *settlement) readAgain(i int, w fallback) kv.Reply {
	c, cmd := f.c, f.cmds[i]
	if w == inPages {
		return c.readInPages(group.Read{Shard: f.shards[i], Command: cmd}, c.replies[:f.from+i])
	}
	return c.atomically(cmd)
}

func (f *settlement) send(cmds []kv.Command, id shard.ID) []kv.Reply {
	replies := make([]kv.Reply, len(cmds))
	f.c.send(cmds, slices.Repeat([]shard.ID{id}, len(cmds)), replies, lanes.Options{})
	return replies
}

// search answers a command if its read finds nothing. After any other outcome, it is still handed back.
func (f *settlement) search(i int) kv.Reply {
	read := f.cmds[i].Op.Spec().Search(f.cmds[i])
	if f.send([]kv.Command{read}, f.shards[i])[0].Kind == kv.Nil {
		f.replies[i] = kv.IntReply(0)
	}
	return f.replies[i]
}

// sendAlone stores only a final reply, so that a command whose time runs out names its first obstacle.
func (f *settlement) sendAlone(i int, s subject) kv.Reply {
	f.c.deadline.Sleep(f.pause)
	f.pause = min(2*f.pause, longestRetryPause)
	cmd := s.cmd
	cmd.Large = s.large()
	reply := f.send([]kv.Command{cmd}, f.shards[i])[0]
	if !lanes.HandedBack(reply) && !(cmd.Large && kv.NeedsTransaction(reply)) {
		f.replies[i] = reply
	}
	return reply
}

// transact gives the first n commands to a transaction, which answers at least one or fails.
func (f *settlement) transact(cmds []kv.Command, why obstacle) (replies []kv.Reply, n int, err error) {
	n = min(len(cmds), f.perTransaction)
	if why == overLimit {
		n = 1
	}
	if why == overBudget {
		replies, err = f.c.transactDeferred(cmds[:n])
	} else {
		replies, err = f.c.transact(cmds[:n]...)
	}
	f.transacted = err == nil && len(replies) == len(cmds)
	return replies, n, err
}

// transactDeferred executes the first command, and as many more as take a quarter of the time
// that is then left.
func (c *Conn) transactDeferred(cmds []kv.Command) (replies []kv.Reply, err error) {
	until, attempts := c.deadline.At(), 0
	err = c.runBody(cmds, func(exec execFunc) error {
		attempts++
		if attempts > 1 {
			return errContended
		}
		for stop := until; len(replies) == 0 || len(replies) < len(cmds) && time.Now().Before(stop); {
			reply, err := exec(cmds[len(replies)])
			if err != nil {
				return err
			}
			replies = append(replies, reply)
			if len(replies) == 1 {
				stop = time.Now().Add(time.Until(until) / 4)
			}
		}
		return nil
	})
	return replies, err
}

// unbatched executes a command whose keys lie in several shards, or that is oversized.
func (c *Conn) unbatched(cmd kv.Command, opt lanes.Options) kv.Reply {
	_, oneShard := cmd.Shard(c.r.keys())
	way, refusal := unbatchedWay(cmd, oneShard, opt.Redirect && !(c.r.keys().Families != nil && oneSlot(cmd.AllKeys())))
	switch way {
	case inTransaction:
		if cmd.Splittable() && !cmd.IsWrite() {
			c.r.record(cmd, 0)
			return c.readAtomically(cmd)
		}
		c.r.recordKeys(cmd.AllKeys(), cmd.IsWrite())
		return c.atomically(cmd)
	case inPieces:
		return c.spread(cmd, opt)
	}
	return kv.ErrorReply(refusal)
}

// rereads is reads.Config.Rereads.
func (r *Router) rereads(cmd kv.Command, reply kv.Reply) bool {
	return reply.Kind == kv.Error && subject{cmd: cmd}.rereads(reply)
}
