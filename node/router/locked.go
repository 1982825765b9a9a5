package router

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/node/router/internal/delivery"
	"shardkv/node/router/internal/lanes"
)

// A command that meets a lock, or that its log entry has no budget for, goes back to its
// connection with the later ones of its shard. So it holds up no lane. As a transaction it
// queues fairly for its key, and scans outside the log.

const (
	longestRetryPause = 50 * time.Millisecond
	// A transaction reads a collection several times slower than an entry does, but only once.
	// So it pays for this many deferred commands on one key.
	sharedScans = 4
)

// errContended ends the transaction of deferred commands at its second attempt. Reserving
// a busy key for a long scan would hold up its other writers longer than a log entry does.
const errContended txn.Refusal = "TRYAGAIN the key changed during a large command"

// retryWay is how commands that were handed back are tried next.
type retryWay uint8

const (
	resend        retryWay = iota // as they were
	inTransaction                 // together
	byItself                      // the first one, as a Large command
)

// retrier executes the commands of a round that were handed back.
type retrier struct {
	c        *Conn
	single   bool       // a transaction of several commands was refused
	tooLarge kv.Command // the last one that did not fit a transaction

	// Of the first command that has no outcome.
	way      retryWay
	deferred bool // it has met a budget, not a lock
	passed   bool // it has passed a budget itself, which others may have used up
	wide     bool // it has passed a limit of a logged command
	began    time.Time
	pause    time.Duration
}

// retryLocked executes the commands of a round that were handed back, shard by shard, and
// the reads whose replies were too large. It goes in order, so that earlier replies are final.
func (c *Conn) retryLocked(cmds []kv.Command, shards []shard.ID, replies []kv.Reply, opt lanes.Options) {
	r, failed := retrier{c: c}, false
	for i := range cmds {
		if i > 0 && !failed && failsPipeline(replies[i-1].Code()) && cmds[i-1].IsWrite() {
			failed = true
			refuseWaking(cmds[i:], replies[i:])
		}
		if lanes.HandedBack(replies[i]) && !c.deadline.Expired() {
			r.retryFirst(cmds[i:], shards[i:], replies[i:])
		}
		if replies[i].Kind == kv.Error {
			replies[i] = c.reread(i, cmds[i], shards[i], replies[i], opt)
		}
	}
}

// retryFirst tries the first command until it has an outcome, and with it the later ones of its shard.
func (r *retrier) retryFirst(cmds []kv.Command, shards []shard.ID, replies []kv.Reply) {
	for r.begin(cmds[0], replies[0]); lanes.HandedBack(replies[0]) && !r.c.deadline.Expired(); {
		var at []int
		var list []kv.Command
		for i := 0; i < len(cmds) && len(at) < MaxBatchCommands; i++ {
			if shards[i] != shards[0] || !lanes.HandedBack(replies[i]) {
				continue
			}
			at, list = append(at, i), append(list, cmds[i])
			if r.deferred {
				replies[i] = kv.SkippedReply
			}
		}
		for i, reply := range r.try(list, shards[0]) {
			replies[at[i]] = reply
		}
	}
	if r.deferred {
		r.c.deadline.Progress()
	}
}

// refuseWaking answers the commands that were handed back and must not follow a failed write.
func refuseWaking(cmds []kv.Command, replies []kv.Reply) {
	for i := range cmds {
		if lanes.HandedBack(replies[i]) && wakes(cmds[i]) {
			replies[i] = kv.ErrorOf(errPipeline).Reply()
		}
	}
}

func (r *retrier) begin(cmd kv.Command, why kv.Reply) {
	r.deferred, r.passed, r.wide = why.Code() != kv.Locked, why.Code() == kv.Deferred, false
	r.way, r.began, r.pause = inTransaction, time.Now(), delivery.FirstPause
	if !r.deferred {
		return
	}
	r.c.deadline.Progress()
	r.way = resend
	if cmd.Op == r.tooLarge.Op && sameKeys(cmd, r.tooLarge) {
		r.way = byItself
	}
}

func sameKeys(a, b kv.Command) bool { return slices.EqualFunc(a.Keys(), b.Keys(), bytes.Equal) }

// try returns replies to the first commands, or to none, and chooses the next way.
func (r *retrier) try(cmds []kv.Command, id shard.ID) []kv.Reply {
	switch r.way {
	case resend:
		return r.resend(cmds, id)
	case byItself:
		return r.sendLarge(cmds[0], id)
	}
	if r.single || r.wide {
		cmds = cmds[:1]
	}
	replies, err := r.transact(cmds)
	if err == nil {
		return replies
	}
	_, refused := errors.AsType[txn.Refusal](err)
	switch failure := kv.ErrorOf(err).Reply(); {
	case refused && len(cmds) == 1 && cmds[0].Has(kv.FlagPages) && r.c.r.txnVersion() >= version.V3 && (kv.IsLimit(failure) || failure.Code() == kv.NoSpace):
		return []kv.Reply{kv.ErrorReply(kv.TextReplySize)} // it is reread in pages, which take little memory
	case r.deferred && (refused || failure.Code().Retryable()): // it may just have been too slow
		r.c.deadline.Restart()
		r.way, r.tooLarge = byItself, cmds[0]
	case refused && len(cmds) > 1:
		r.single = true
	case !r.wide && (errors.Is(err, txn.ErrTooLarge) || errors.Is(err, txn.ErrTooLargeV2) || errors.Is(err, txn.ErrReadTooLarge)):
		r.way = byItself
	default:
		return slices.Repeat([]kv.Reply{failure}, len(cmds))
	}
	return nil
}

func (r *retrier) resend(cmds []kv.Command, id shard.ID) []kv.Reply {
	replies := r.send(cmds, id)
	switch code := replies[0].Code(); {
	case code == kv.Locked:
		r.way, r.deferred = inTransaction, false
	case code == kv.Deferred && r.passed:
		r.way = byItself
		others := func(c kv.Command) bool { return c.Op != cmds[0].Op || !sameKeys(c, cmds[0]) }
		if len(slices.DeleteFunc(slices.Clone(cmds), others)) >= sharedScans {
			r.way = inTransaction
		}
	case code == kv.Deferred:
		r.passed = true
	}
	return replies
}

// sendLarge returns no reply if the leader has no turn for the command yet, or no entry can hold it.
func (r *retrier) sendLarge(cmd kv.Command, id shard.ID) []kv.Reply {
	r.c.deadline.Sleep(r.pause)
	r.pause = min(2*r.pause, longestRetryPause)
	cmd.Large = cmd.IsWrite() && r.c.r.txnVersion() >= version.V3
	replies := r.send([]kv.Command{cmd}, id)
	if cmd.Large && kv.NeedsTransaction(replies[0]) {
		r.c.deadline.Restart()
		r.way, r.deferred, r.wide = inTransaction, false, true
		return nil
	}
	if !lanes.HandedBack(replies[0]) {
		return replies
	}
	if r.deferred {
		r.c.deadline.Waiting(r.began)
	}
	return nil
}

// send executes commands of one shard as plain ones, which may be handed back again.
func (r *retrier) send(cmds []kv.Command, id shard.ID) []kv.Reply {
	replies := make([]kv.Reply, len(cmds))
	r.c.send(cmds, slices.Repeat([]shard.ID{id}, len(cmds)), replies, lanes.Options{Admitted: true})
	return replies
}

// transact executes commands as one transaction. Of deferred ones it executes the first,
// and as many more as take a quarter of the time that is then left.
func (r *retrier) transact(cmds []kv.Command) (replies []kv.Reply, err error) {
	if !r.deferred {
		return r.c.transact(cmds...)
	}
	until := r.c.deadline.At()
	attempts := 0
	err = r.c.runBody(cmds, func(exec execFunc) error {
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
