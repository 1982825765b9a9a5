package execute

import (
	"context"
	"math"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
)

// waitCall is WAIT numreplicas timeout, or WAITAOF numlocal numreplicas timeout. They count
// the same followers, because a replica syncs an entry before it acknowledges it.
type waitCall struct {
	aof     bool
	want    int
	timeout time.Duration // 0 = none
}

func parseWait(args [][]byte) (w waitCall, refusal kv.Reply) {
	w.aof = len(args) == 4
	local, localOK := kv.ParseInt(args[1])
	want, wantOK := kv.ParseInt(args[len(args)-2])
	switch ms, ok := kv.ParseInt(args[len(args)-1]); {
	case !localOK:
		return w, reply.NotInt
	case w.aof && local != 0 && local != 1:
		return w, kv.ErrorReply("ERR value is out of range, value must between 0 and 1")
	case w.aof && (!wantOK || want < 0):
		return w, kv.ErrorReply(kv.TextPositive)
	case !ok:
		return w, kv.ErrorReply("ERR timeout is not an integer or out of range")
	case ms < 0:
		return w, kv.ErrorReply("ERR timeout is negative")
	case ms < int64(math.MaxInt64/time.Millisecond):
		w.timeout = time.Duration(ms) * time.Millisecond
	}
	w.want = int(min(max(want, 0), math.MaxInt32))
	return w, kv.Reply{}
}

func (w waitCall) reply(followers int) kv.Reply {
	if w.aof {
		return kv.ArrayOf(reply.Int(1), reply.Int(followers))
	}
	return reply.Int(followers)
}

// waitNever is the handler in MULTI and scripts, where nothing blocks.
func (c *conn) waitNever(args [][]byte) kv.Reply {
	w, refusal := parseWait(args)
	if refusal.Kind == kv.Error {
		return refusal
	}
	return w.reply(c.config.Followers(c.session.ctx, 0))
}

// wait executes and answers a WAIT or a WAITAOF. The commands before it have been answered.
func (c *conn) wait(cmd *command.Command, args [][]byte) {
	w, refusal := parseWait(args)
	if refusal.Kind == kv.Error || c.config.Followers(c.session.ctx, 0) >= w.want {
		c.answer(c.runRecorded(cmd, args))
		return
	}
	waiting, unblock := context.WithCancelCause(c.session.ctx)
	defer unblock(nil)
	if w.timeout > 0 {
		defer time.AfterFunc(w.timeout, func() { unblock(nil) }).Stop()
	}
	b := &blockedCall{conn: c, unblock: unblock}
	b.watch = c.io.WatchInput(watchAfter, func() { unblock(clients.ErrEnded) })
	b.begin()
	p := w.reply(c.config.Followers(waiting, w.want))
	b.end()
	cause := context.Cause(waiting)
	b.watch.Stop()
	if cause == clients.ErrUnblocked {
		p = kv.ErrorReply(cause.Error())
	}
	c.stats.Ran(c.client, cmd, args, p, 0)
	c.answer(p)
	c.quit = cause == clients.ErrEnded
}
