package execute

import (
	"cmp"
	"context"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/internal/command"
	"shardkv/node/internal/coordinator"
	"shardkv/node/internal/script/function"
	"shardkv/node/redis/internal/reply"
)

// transaction is an EXEC or a script that was admitted.
type transaction struct {
	request   coordinator.Request // without its Body
	script    *evalCall           // nil for an EXEC
	queue     []call
	functions *function.Set // for an EXEC's FCALLs; nil if it reads the libraries itself
	refusal   error         // it fails with this in its turn, and so stops what waits for it
	tracked   tracked
	alone     bool // it has watches, or may change the state of the connection
	notWide   bool // it was refused as a wide batch of its own
}

// run executes a transaction's commands, and leaves their outcomes in the call.
func (k *call) run(s *scope) {
	s.tracked = k.tx.tracked
	defer func() { s.tracked = tracked{} }()
	switch {
	case k.tx.refusal != nil:
		s.fail(k.tx.refusal)
	case k.tx.script != nil:
		k.outcome = s.finish(k.tx.script.run(s))
	default:
		s.functions = k.tx.functions
		s.runQueue(k.tx.queue)
	}
}

// outcomes appends those that may have messages.
func (k *call) outcomes(all []*outcome) []*outcome {
	if k.tx != nil {
		for i := range k.tx.queue {
			all = append(all, &k.tx.queue[i].outcome)
		}
	}
	return append(all, &k.outcome)
}

// transact runs body as a transaction, perhaps several times. The reply is a NilArray if a
// watched key has changed.
func (c *conn) transact(r coordinator.Request, body func(*scope)) (kv.Reply, error) {
	var written map[kv.Key]bool
	r.Body = func(ctx context.Context, tx coordinator.Tx) (kv.Reply, error) {
		s := scope{conn: c, ctx: ctx, tx: tx, db: c.client.DB()}
		body(&s)
		written = s.written
		return reply.OK, s.err
	}
	p, err := c.session.run(r)
	if err == nil && p.Kind == kv.Status {
		c.invalidateWritten(written)
	}
	return p, err
}

// runTransaction commits and answers one transaction.
func (c *conn) runTransaction(k *call) {
	start, db := c.client.Touch(), c.client.DB()
	p, err := c.transact(k.tx.request, func(s *scope) { k.run(s); db = s.db })
	if err != nil {
		p = reply.Error(cmp.Or(k.tx.refusal, err))
	}
	if e := k.tx.script; err != nil && e != nil && len(e.predicted) > 0 {
		c.config.keyPredictor.Forget(e.name) // they may be wrong, and their group down
	}
	if p.Kind != kv.Status {
		c.finish(k, p, time.Since(start))
		return
	}
	c.client.SetDB(db)
	publish(c.config.Broker, k.outcomes(nil))
	c.deliver(k, time.Since(start))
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
