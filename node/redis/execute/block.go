package execute

import (
	"cmp"
	"context"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/messaging/blocking"
	"shardkv/node/redis/clientio"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/command"
	"shardkv/node/redis/plan"
	"shardkv/node/router/coordinator"
)

// watchAfter is how long the first attempt of a blocking command may take before the
// connection is watched. A pop from a busy queue then needs no goroutine.
const watchAfter = 50 * time.Millisecond

// finishWithin is how long a pop that is under way may go on once the input of a client has ended
// that is being sent to another node. ioredis then closes only its own half, and still reads.
// Any other client is probably dead, and would lose the element.
const finishWithin = 250 * time.Millisecond

// blockedCall is a blocking command in progress.
type blockedCall struct {
	conn    *conn
	cmd     kv.Command
	options Options
	alive   context.Context         // ends with a disconnect, which stops the retries of a pop
	unblock context.CancelCauseFunc // ends the wait, and lets a pop finish
	watch   clientio.Watcher
	took    time.Duration // by the last attempt
}

// block executes a blocking command. The commands before it have been answered.
func (c *conn) block(cmd kv.Command) {
	err := c.session.open().Refusal(cmd, c.options().Ordered)
	if cmd.Has(kv.FlagWakes) {
		err = c.session.pipelineErr()
	}
	if err != nil {
		c.answer(kv.ErrorReply(err.Error()))
		return
	}
	c.client.Touch()
	if cmd.Once != nil {
		cmd.Once.Waits = true
	}
	alive, disconnect := context.WithCancelCause(c.session.ctx)
	defer disconnect(nil)
	waiting, unblock := context.WithCancelCause(alive)
	b := &blockedCall{conn: c, cmd: cmd, alive: alive, unblock: unblock}
	b.options = c.options()
	b.options.ReadOnly = b.options.ReadOnly && !cmd.IsWrite()
	tracked := c.tracks()
	b.watch = c.io.WatchInput(watchAfter, func() {
		if !c.config.Node.SendsAway(c.client) {
			c.session.abandonPop(item{data: cmd})
			disconnect(clients.ErrEnded)
			return
		}
		unblock(clients.ErrEnded)
		time.AfterFunc(finishWithin, func() { disconnect(clients.ErrEnded) })
	})
	refused := b.options.Redirect && shard.SpansSlots(cmd.Keys()) // which a read of the keys would not show
	p := c.config.Waiters.Do(waiting, blocking.Request{
		Command: cmd, Exec: b.exec, Blocked: b.begin,
		Idle: c.timedOut && !refused, Yield: !refused,
	})
	if cmd.IsWrite() && blocking.Retryable(p) {
		c.session.open().FailPipeline() // Each attempt has ended the pipeline, so that the next one could run.
	}
	cause := context.Cause(waiting)
	var moved error // sends the client to another node
	if p.Kind == kv.NilArray && cause == clients.ErrMoved {
		moved = c.config.Node.Moved(c.client, cmd.Keys()[0])
	}
	resent := alive.Err() != nil || cause == clients.ErrEnded || moved != nil
	if p.IsWaitOver() {
		p = kv.Reply{Kind: kv.NilArray}
	} else if p.Kind == kv.NilArray && cmd.Once != nil && !resent {
		p = b.finishOnce()
	}
	b.end()
	c.track(cmd, tracked) // only now, since pushes were written meanwhile
	cause = context.Cause(waiting)
	b.watch.Stop()
	c.timedOut, c.quit = p.Kind == kv.NilArray, alive.Err() != nil || cause == clients.ErrEnded
	if c.timedOut && c.quit {
		return // as in Redis: clients reconnect, whereas many take an error for fatal
	} else if c.timedOut && cause == clients.ErrUnblocked {
		p = kv.ErrorReply(cause.Error())
	} else if moved != nil {
		p = kv.ErrorReply(moved.Error())
	}
	if !c.timedOut {
		c.invalidate([]kv.Command{cmd}, []kv.Reply{p})
	}
	c.answerData([]kv.Command{cmd}, []kv.Reply{p}, 0, b.took)
}

func (b *blockedCall) exec(cmds ...kv.Command) []kv.Reply {
	c := b.conn
	user, row := c.client.User(), command.Lookup([]byte(b.cmd.Name()))
	if err := cmp.Or(row.CheckName(user, [][]byte{nil, b.cmd.Args[0]}), user.Check(b.cmd), c.checker.checkKeysOpen(b.cmd)); err != nil { // these may have changed
		return slices.Repeat([]kv.Reply{kv.ErrorReply(err.Error())}, len(cmds))
	}
	start, failedBefore := time.Now(), c.session.pipelineErr() != nil
	replies := b.send(cmds)
	b.took = time.Since(start)
	if !failedBefore && blocking.Retryable(replies[0]) {
		c.session.open().EndPipeline() // or this refusal would bar the next attempt
	}
	return replies
}

// send executes reads, or one pop. Unlike the pipeline, it watches the connection itself and may try again.
func (b *blockedCall) send(cmds []kv.Command) []kv.Reply {
	c, backend := b.conn, b.conn.session.open()
	if !cmds[0].IsWrite() {
		return backend.Do(b.alive, cmds, b.options)
	}
	var history plan.History
	for {
		var err error
		ch := c.newChain(item{data: cmds[0]})
		choice := c.choose(ch.items, history, true)
		switch choice.Way {
		case plan.Wide:
			ch.replies, err = backend.RunWide(b.alive, coordinator.WideBatch{Commands: cmds}, b.options.Redirect)
		case plan.Forwarded:
			err = ch.forward(b.alive)
		case plan.Transaction:
			request := requestFor(ch.items)
			request.Body = func(ctx context.Context, tx coordinator.Tx) (kv.Reply, error) {
				s := scope{conn: c, ctx: ctx, tx: tx}
				ch.runItem(&s, 0)
				return kv.Reply{}, s.err
			}
			_, err = backend.Run(b.alive, request, false)
		default:
			ch.replies = backend.Do(b.alive, cmds, b.options)
		}
		if err == nil {
			return ch.replies
		}
		if !isRefusal(err) {
			return []kv.Reply{kv.ErrorOf(err).Reply()}
		}
		history = history.After(choice, 0, 1)
	}
}

// begin sends the earlier replies and gives up what others need while the client waits.
func (b *blockedCall) begin() {
	c := b.conn
	b.options = Options{} // after a redirect the client would resolve $ anew and miss entries
	b.watch.StartNow()
	c.client.Blocked.Store(&b.unblock)
	c.config.Clients.Blocked.Add(1)
	if c.io.Flush() != nil || c.io.Interrupted() {
		b.unblock(clients.ErrEnded)
	}
	c.io.EndBatch()
	c.pushes.resume()
}

func (b *blockedCall) end() {
	if c := b.conn; c.client.Blocked.Swap(nil) != nil {
		c.config.Clients.Blocked.Add(-1)
		c.pushes.pause()
	}
}
