package router

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/delivery"
	"shardkv/node/router/lanes"
)

// flushShards is how many shards are flushed at a time.
const flushShards = 256

// maxOvertaken is after how many refusals by a shard a flush goes without its guard. Clients that flush
// without a pause could otherwise keep it out for ever. It is then only its expiry that stops a late copy.
const maxOvertaken = 8

var errOtherFlush = kv.NewError(kv.Unavailable, "TRYAGAIN another client's flush took until the client timeout: see shardkv status")

// Flush deletes the keys of one database or of all, shard by shard. Its time counts from this
// call. Once it has returned, only a batch in doubt can still take effect: see package doubts.
func (c *Conn) Flush(ctx context.Context, db uint8, all bool) error {
	c.deadline.Start(ctx)
	f := flush{c: c, cmd: kv.FlushCommand(db, all), arrived: time.Now(), overtaken: map[shard.ID]int{}}
	err := c.serve(ctx, request{writes: true}, func(ctx context.Context) error {
		if err := c.doubts.AwaitFences(ctx); err != nil {
			return err
		}
		if err := c.r.awaitConfig(ctx, nil); err != nil {
			return err
		}
		return f.run()
	})
	if err != nil && f.begun {
		cause := strings.TrimPrefix(strings.TrimPrefix(err.Error(), "TIMEOUT "), "TRYAGAIN ")
		err = kv.NewError(kv.InDoubt, "TIMEOUT some keys may remain; send the command again (for one shard: "+cause+")")
	}
	if err != nil {
		c.FailPipeline()
	}
	return err
}

// flush is one client's request for a kv.FlushCommand in every shard.
type flush struct {
	c         *Conn
	cmd       kv.Command
	arrived   time.Time
	overtaken map[shard.ID]int // how often its guard has refused it
	begun     bool             // a shard may have been emptied
}

// flushPass is one pass over the shards. It costs a write in each, so the node's clients share it.
// One of them sends it, within that client's own time.
type flushPass struct {
	advanced wake.Signal
	done     chan struct{}
	err      error
}

// flushTarget tells apart the flushes that cannot share a pass.
type flushTarget struct {
	op kv.Op
	db uint8
}

// run sends a pass, or waits for that of another client. The first one that it finds may have
// begun before the request, so only a later one counts.
func (f *flush) run() error {
	passes := &f.c.r.flushes
	target := flushTarget{f.cmd.Op, f.cmd.DB}
	own := &flushPass{done: make(chan struct{})}
	for counts := false; ; counts = true {
		other, running := passes.LoadOrStore(target, own)
		if !running {
			own.err = f.send(own)
			passes.Delete(target)
			close(own.done)
			return own.err
		}
		f.begun = true
		err := f.await(other.(*flushPass))
		if err == nil && counts {
			return nil
		}
		if f.c.deadline.Expired() {
			return cmp.Or(err, errOtherFlush)
		}
	}
}

// await returns the outcome of another client's pass, unless this client's time is up first.
func (f *flush) await(pass *flushPass) error {
	for !f.c.deadline.Expired() {
		select {
		case <-pass.done:
			return pass.err
		case <-pass.advanced.Next():
			f.c.deadline.Waiting(f.arrived)
		case <-f.c.deadline.Notify():
		}
	}
	return errOtherFlush
}

// send has every shard execute the command. Only work that may outlast a timeout in a healthy
// cluster gives it more time: further shards, and what flushAdvanced names.
func (f *flush) send(pass *flushPass) error {
	c := f.c
	left := make([]shard.ID, c.r.cfg.Shards)
	for i := range left {
		left[i] = shard.ID(i)
	}
	last := make([]int64, len(left)) // each shard's last answer
	for pause := delivery.FirstPause; ; {
		shards := left[:min(len(left), flushShards)]
		left = left[len(shards):]
		replies, err := f.sendTo(shards)
		if err != nil {
			return err
		}
		advanced := len(left) > 0 && slices.ContainsFunc(replies, flushed)
		for i, id := range shards {
			if !flushed(replies[i]) {
				left = append(left, id)
				advanced = advanced || flushAdvanced(last[id], replies[i].Int)
				last[id] = replies[i].Int
			}
		}
		if len(left) == 0 {
			return nil
		}
		if advanced {
			f.c.deadline.Waiting(f.arrived)
			pass.advanced.Wake()
		} else {
			c.deadline.Sleep(pause)
			pause = min(2*pause, longestRetryPause)
		}
		if c.deadline.Expired() {
			return delivery.Reason{Cause: delivery.Locked}.Err()
		}
	}
}

// sendTo returns the replies of some shards, and an error if one of them ends the flush.
func (f *flush) sendTo(shards []shard.ID) (replies []kv.Reply, err error) {
	replies = make([]kv.Reply, len(shards))
	cmds, counts := slices.Repeat([]kv.Command{f.cmd}, len(shards)), f.c.r.flushCounts
	for i, id := range shards {
		if f.overtaken[id] < maxOvertaken {
			cmds[i] = kv.GuardedFlush(f.cmd, counts[id].Load())
		}
	}
	f.c.send(cmds, shards, replies, lanes.Options{Async: true})
	for i, reply := range replies {
		if reply.Kind == kv.Array && len(reply.Items) == 2 { // that of a guarded flush
			counts[shards[i]].Store(uint64(reply.Items[1].Int))
			reply = reply.Items[0]
			replies[i] = reply
			if reply.Int == kv.FlushOvertaken {
				f.overtaken[shards[i]]++
			}
		}
		f.begun = f.begun || flushed(reply)
		if reply.Kind != kv.Int && !lanes.HandedBack(reply) && (err == nil || reply.Code() == kv.InDoubt) {
			err = reply.Err()
		}
	}
	return replies, err
}

func flushed(p kv.Reply) bool { return p.Kind == kv.Int && p.Int == kv.FlushDone }

// flushAdvanced says whether two answers of a shard show progress of what the flush waits for:
// other flushes, the deletion of their rows, or a transaction in parts.
func flushAdvanced(before, now int64) bool {
	return now == kv.FlushOvertaken || now == kv.FlushBehind || before >= kv.FlushParts && now != before
}
