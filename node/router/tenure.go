package router

import (
	"context"
	"time"

	"shardkv/internal/wake"
)

// tenure is the time during which one node leads a group, as far as this node
// knows. When it ends the attempts on their way to that node end in doubt, to be
// repeated at the successor at once: a host that hangs answers nothing for long.
type tenure struct {
	node        string
	ctx         context.Context
	cancel      context.CancelFunc
	attempts    wake.Timeouts
	txnAttempts wake.Timeouts
}

// within returns the context of what begins now, an attempt or a pipeline: a timer for each
// would cost more than the rest of the router. It ends with parent, within the timeout, and
// not before seven eighths of it.
func within(parent context.Context, l *wake.Timeouts, timeout time.Duration) context.Context {
	return l.Context(parent, timeout-timeout/8, timeout)
}

// attempt returns the context of an attempt that begins now, to be sent to node,
// the group's leader.
func (o *outbox) attempt(node string) context.Context {
	t := o.tenureOf(node)
	return within(t.ctx, &t.attempts, min(attemptTimeout, o.r.cfg.Timeout))
}

// txnAttempt is attempt for the messages of transactions, whose senders give up by
// themselves. A short client timeout must not make a leader that queues them look dead.
func (o *outbox) txnAttempt(node string) context.Context {
	t := o.tenureOf(node)
	return within(t.ctx, &t.txnAttempts, attemptTimeout)
}

func (o *outbox) tenureOf(node string) *tenure {
	t := o.tenure.Load()
	for t == nil || t.node != node {
		t = o.succeed(t, node)
	}
	return t
}

// succeed ends the tenure old and begins that of node, unless somebody was faster.
func (o *outbox) succeed(old *tenure, node string) *tenure {
	t := &tenure{node: node}
	t.ctx, t.cancel = context.WithCancel(o.r.ctx)
	if !o.tenure.CompareAndSwap(old, t) {
		t.cancel()
		return o.tenure.Load()
	}
	if old != nil {
		old.cancel()
	}
	return t
}

// followLeaders ends the tenures of nodes that no longer lead.
func (r *Router) followLeaders() {
	r.outboxes.Range(func(_, v any) bool {
		o := v.(*outbox)
		t := o.tenure.Load()
		if node, _ := r.cfg.Table.Leader(o.gid); t != nil && node != "" && node != t.node {
			o.succeed(t, node)
		}
		return true
	})
}
