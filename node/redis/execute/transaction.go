package execute

import (
	"cmp"
	"context"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
	"shardkv/node/router/coordinator"
	"shardkv/node/script/function"
)

// transaction is an EXEC or a script that was admitted.
type transaction struct {
	request   coordinator.Request // without its Body
	script    *evalCall           // nil for an EXEC
	queue     []call
	commands  []kv.Command  // those of the queue on data; nil if they cannot be a wide batch
	functions *function.Set // for an EXEC's FCALLs; nil if it reads the libraries itself
	refusal   error         // it fails with this in its turn, and so stops what waits for it
	tracked   tracked
	alone     bool // it may change the state of the connection

	once         *kv.Once // nil without the prefix ONCE
	replayed     bool     // its last run has found its reply in the record
	watchChanged bool     // an EXEC's queue must not run; see recordChangedWatch
}

// transact runs body as a transaction, perhaps several times. The reply is a NilArray if a
// watched key has changed.
func (c *conn) transact(r coordinator.Request, body func(*scope)) (kv.Reply, error) {
	var written map[kv.Key]bool
	var touches []kv.Command
	r.Contended = c.config.advisor.NoteContention
	r.Body = func(ctx context.Context, tx coordinator.Tx) (kv.Reply, error) {
		s := scope{conn: c, ctx: ctx, tx: tx, db: c.client.DB()}
		body(&s)
		s.dropListings()
		written = s.written
		touches = s.touches
		return reply.OK, s.err
	}
	c.session.beginWatch(true)
	defer c.session.endWatch()
	p, err := c.session.open().Run(c.session.ctx, r, c.config.Redirect)
	if err == nil && p.Kind == kv.Status {
		c.invalidateWritten(written)
		if r.NoTouch && len(touches) > 0 {
			c.repeatTouches(touches)
		}
	}
	return p, err
}

// repeatTouches makes a script's TOUCH count under CLIENT NO-TOUCH, where the loads of its keys have not.
// It has a backend of its own, so that a failure does not affect the client's pipeline.
func (c *conn) repeatTouches(touches []kv.Command) {
	backend := c.config.Backend()
	defer backend.Close()
	backend.Do(c.session.ctx, touches, Options{})
}

// commitAlone runs the only item as a transaction, which waits out failures and may have watches.
func (ch *chain) commitAlone() error {
	c, k := ch.conn, ch.items[0].call
	if k == nil {
		_, err := ch.transact(requestFor(ch.items), func(s *scope) { ch.runItem(s, 0) })
		return err
	}
	var db uint8
	p, err := ch.transact(k.tx.request, func(s *scope) {
		ch.runItem(s, 0)
		db = s.db
	})
	switch {
	case err != nil:
		if e := k.tx.script; e != nil && len(e.predicted) > 0 {
			c.config.advisor.Learn(e.name, nil, nil) // The predicted keys may be wrong, and their group down.
		}
		if k.tx.once != nil { // Its record may be unread, so the refusal would wrongly say that it has never run.
			return err
		}
		return cmp.Or(k.tx.refusal, err)
	case p.Kind == kv.Status:
		c.client.SetDB(db)
	case k.tx.once != nil:
		return ch.recordChangedWatch(k)
	default: // A watched key has changed, so the queue has neither replies nor messages.
		k.tx = nil
		k.reply = p
	}
	return nil
}

// finish counts and answers a call.
func (c *conn) finish(k *call, p kv.Reply, took time.Duration) {
	c.stats.Ran(c.client, k.cmd, k.args, p, took)
	c.answer(p)
}

// deliver answers a call that has committed, and whose messages are sent.
func (c *conn) deliver(k *call, took time.Duration) {
	if k.tx == nil || k.tx.script != nil {
		c.audit(k.audits...)
		c.finish(k, k.reply, took)
		return
	}
	queue := k.tx.queue
	if c.replies == replyOn {
		c.io.Writer.Array(len(queue)) // item by item, since a queued HELLO changes the protocol
	}
	for i := range queue {
		if queued := &queue[i]; transactional(queued.cmd) {
			c.audit(queued.cmd)
			c.audit(queued.audits...)
			c.stats.RanInExec(queued.cmd, queued.reply, took/time.Duration(len(queue)))
			c.answer(queued.reply)
			queued.outcome = outcome{} // its memory has been given back
		} else {
			c.answer(c.runRecorded(queued.cmd, queued.args))
		}
	}
	c.stats.Ran(c.client, k.cmd, k.args, reply.OK, took)
}

func (c *conn) audit(cmds ...*command.Command) {
	for _, cmd := range cmds {
		c.stats.Audit(c.client, cmd)
	}
}
