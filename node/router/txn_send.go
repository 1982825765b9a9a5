package router

import (
	"context"
	"errors"
	"sync/atomic"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// Querier delivers the queries of transactions to one node, like a Sender. It may answer
// only the first ones (at least one).
type Querier interface {
	Query(ctx context.Context, node string, gid shard.GID, queries []txn.Query) ([]txn.Answer, error)
}

// delivery is one try to get a step or a query of a transaction to a group's leader.
type delivery[Q, A any] struct {
	request Q
	size    int
	shard   shard.ID
	taken   atomic.Bool // by a message, or back by its sender
	done    chan outcome[A]
}

// outcome is an answer, or why there is none.
type outcome[A any] struct {
	answer   A
	answered bool
	inDoubt  bool
	why      reason
}

type (
	stepDelivery  = delivery[machine.Batch, machine.BatchReply]
	queryDelivery = delivery[txn.Query, txn.Answer]
)

// sendFunc is Sender.Execute or Querier.Query.
type sendFunc[Q, A any] func(ctx context.Context, node string, gid shard.GID, requests []Q) ([]A, error)

// route returns the outbox of a delivery, or ends the delivery and returns nil.
func (d *delivery[Q, A]) route(r *Router) *outbox {
	d.done = make(chan outcome[A], 1)
	gid := r.serving(d.shard)
	if gid == 0 {
		d.done <- outcome[A]{why: reason{noOwner, 0, d.shard}}
		return nil
	}
	return r.outbox(gid)
}

func (d *delivery[Q, A]) wait(ctx context.Context, r *Router) outcome[A] {
	select {
	case out := <-d.done:
		return out
	case <-ctx.Done():
	case <-r.ctx.Done():
	}
	if len(d.done) > 0 {
		return <-d.done
	}
	return outcome[A]{inDoubt: d.taken.Swap(true)}
}

// sendLine sends one message from a line; false if the line was empty.
func sendLine[Q, A any](o *outbox, k kind, l *line[*delivery[Q, A]], send sendFunc[Q, A]) bool {
	list := l.take(nil, MaxBatchCommands)
	var message []*delivery[Q, A]
	size := 0
	for i, d := range list {
		if size += d.size; i > 0 && size > MaxBatchBytes {
			l.putBack(list[i:])
			break
		}
		if !d.taken.Swap(true) {
			message = append(message, d)
		}
	}
	o.kick(k) // what had no room does not wait for the answer
	deliver(o, send, message...)
	return len(list) > 0
}

// deliver sends one message to the leader, and again what the answer had no room for.
func deliver[Q, A any](o *outbox, send sendFunc[Q, A], list ...*delivery[Q, A]) {
	requests := make([]Q, len(list))
	for i, d := range list {
		requests[i] = d.request
	}
	node, _ := o.r.cfg.Table.Leader(o.gid)
	why, refused := reason{kind: noLeader, gid: o.gid}, true
	for node != "" && len(list) > 0 {
		ctx := o.txnAttempt(node)
		answers, err := send(ctx, node, o.gid, requests)
		if err == nil && (len(answers) == 0 || len(answers) > len(list)) {
			err = errReplies
		}
		if err != nil {
			why, refused = o.failed(ctx, node, err)
			break
		}
		for i, a := range answers {
			list[i].done <- outcome[A]{answer: a, answered: true, why: reason{gid: o.gid}}
		}
		list, requests = list[len(answers):], requests[len(answers):]
	}
	for _, d := range list {
		if node == "" {
			o.r.search(d.shard, o.gid)
		}
		d.done <- outcome[A]{inDoubt: !refused, why: why}
	}
}

// executeSteps insists on all replies, since a step may be sent again only as in doubt.
func (r *Router) executeSteps(ctx context.Context, node string, gid shard.GID, steps []machine.Batch) ([]machine.BatchReply, error) {
	replies, err := r.cfg.Sender.Execute(ctx, node, gid, steps)
	if err == nil && len(replies) != len(steps) {
		err = errReplies
	}
	return replies, err
}

// learn updates the routing by a group's code for a shard, and returns what the code means.
func (r *Router) learn(s shard.ID, code machine.Code, from, ask shard.GID) reason {
	if code == machine.OK {
		r.served(s, from)
	} else if r.turnedAway(s, code, from, ask) {
		r.cfg.Table.Stale(from)
	}
	return reasonOf(code, from, s)
}

// failure returns the error of a delivery that had no effect.
func (r *Router) failure(why reason) error {
	if r.ctx.Err() != nil {
		return txn.Refusal(textClosing)
	}
	return errors.New(why.text())
}
