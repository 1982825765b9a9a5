package router

import (
	"context"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/local/budget"
	"shardkv/node/router/admission"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/delivery"
)

// A request is weighed, awaits its turn, and leaves when it has its replies. If it must be tried
// differently, such as a wide batch that becomes a transaction, it keeps its turn and does not queue again.

// A weight of 1 is a small SET. Weights need only be rough, since the limits adapt.
const (
	bytesPerWeight = 1 << 10
	heavyWeight    = 16 // of a transaction, or a command whose cost its arguments do not show
	weighedKeys    = 32
)

// Admission returns what limits the work of this router's connections.
func (r *Router) Admission() *admission.Controller { return r.dispatcher.Admission() }

func weightOf(cmd *kv.Command) int {
	weight := 1 + max(len(cmd.Args)-1, 0)/2 + cmd.Size()/bytesPerWeight
	if cmd.Op.Spec().OnCollections() && !cmd.Has(kv.FlagFast) {
		weight += heavyWeight
	}
	return weight
}

func (r *Router) writeClass(cmds []kv.Command) admission.Class {
	return admission.WritesTo(r.cfg.Caches().FilledBy(cmds))
}

// weighRound leaves out the reads after READONLY, which must go on while their leader is silent.
func (c *Conn) weighRound(cmds []kv.Command, shards []shard.ID, readOnly bool) {
	if c.ticket.Held() {
		return
	}
	writes := c.r.writeClass(cmds)
	for i := range cmds {
		class := admission.Reads
		if cmds[i].IsWrite() {
			class = writes
		} else if readOnly {
			continue
		}
		c.ticket.Add(c.r.dispatcher.Serving(shards[i]), class, weightOf(&cmds[i]))
	}
}

// weighLocated is weighAtomic for the commands that locate was given.
func (c *Conn) weighLocated(cmds []kv.Command, write bool) {
	c.weighAtomic(cmds, write, len(c.shards), func(key int) shard.ID { return c.shards[key] })
}

// weighAtomic divides commands that take effect together among the groups of their keys.
func (c *Conn) weighAtomic(cmds []kv.Command, write bool, keys int, shardOf func(key int) shard.ID) {
	if c.ticket.Held() {
		return
	}
	class := admission.Reads
	if write {
		class = c.r.writeClass(cmds)
	}
	weight := 0
	for i := range cmds {
		weight += weightOf(&cmds[i])
	}
	c.divide(weight, class, keys, shardOf)
}

// divide adds the weight of a request to the groups of its first keys, which stand for the others.
func (c *Conn) divide(weight int, class admission.Class, keys int, shardOf func(key int) shard.ID) {
	keys = min(keys, weighedKeys)
	for key := range keys {
		c.ticket.Add(c.r.dispatcher.Serving(shardOf(key)), class, max(weight/keys, 1))
	}
}

// weighTransaction leaves out a large one, which takes turns with its like and waits much longer for that.
func (c *Conn) weighTransaction(req *coordinator.Request) {
	if c.ticket.Held() || len(req.Keys) == 0 || req.Large() {
		return
	}
	class := c.r.transactionClass(req)
	weight := heavyWeight + len(req.Keys) + req.Bytes/bytesPerWeight
	c.divide(weight, class, len(req.Keys), func(key int) shard.ID { return c.r.keys().Of([]byte(req.Keys[key].Name)) })
}

func (r *Router) transactionClass(req *coordinator.Request) admission.Class {
	if req.ReadOnly {
		return admission.Reads
	}
	return r.writeClassOf(req.Keys[0].DB)
}

func (r *Router) writeClassOf(db uint8) admission.Class {
	var used kv.DBSet
	used.Add(db)
	return admission.WritesTo(r.cfg.Caches().Intersect(used))
}

// awaitTurn waits for a request whose time has not begun, for at most some time.
func (c *Conn) awaitTurn(ctx context.Context, patience time.Duration) error {
	if c.r.Admission().TryEnter(&c.ticket) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	gid, ok := c.r.Admission().Enter(ctx, &c.ticket)
	switch {
	case ok:
		return nil
	case c.r.dispatcher.Leaderless(gid):
		return delivery.Reason{Cause: delivery.NoLeader, Group: gid}.Err()
	}
	return delivery.Reason{Cause: delivery.Overloaded, Group: gid}.Err()
}

// awaitTurnInTime waits for a request whose time has begun, and then starts that anew. One whose time
// is up needs no turn, since it sends nothing.
func (c *Conn) awaitTurnInTime() error {
	if c.r.Admission().TryEnter(&c.ticket) || c.deadline.Expired() {
		return nil
	}
	err := c.awaitTurn(c.deadline.Caller(), c.r.cfg.Timeout)
	if err == nil {
		c.deadline.Restart()
	}
	return err
}

// leave ends a request's turn. Requests that wait for memory send no slow messages, and would
// otherwise be let in until they run out of time for it.
func (c *Conn) leave(ctx context.Context) {
	if waited := budget.From(ctx).TakeWaited(); waited > 0 {
		c.ticket.NoteDelay(waited)
	}
	c.ticket.Leave()
}

// awaitTransactionTurn waits only briefly for a forwarded chain. Its sender would soon give it up in doubt, and can run it itself.
func (c *Conn) awaitTransactionTurn(ctx context.Context, req *coordinator.Request) error {
	if req.Receipt == nil {
		return c.awaitTurn(ctx, c.r.cfg.Timeout)
	}
	err := c.awaitTurn(ctx, c.r.cfg.Timeout/4)
	if err != nil && c.forwardClass(req.Keys) == admission.Forwards && c.r.Admission().Overloaded(c.r.groupOf(req.Keys[0])) {
		return coordinator.ErrLeaderOverloaded
	}
	return err
}

// forwardClass leaves a forwarded chain Unmetered if it may wait for a second group or for a cache,
// since such a wait must not slow the sender's other chains.
func (c *Conn) forwardClass(keys []kv.Key) admission.Class {
	if len(keys) == 0 || c.SpansGroups(keys) || c.r.writeClassOf(keys[0].DB) != admission.Writes {
		return admission.Unmetered
	}
	return admission.Forwards
}

// awaitForwardTurn has a chain wait at its sender while the leader of its group is overloaded.
func (c *Conn) awaitForwardTurn(ctx context.Context, keys []kv.Key, class admission.Class) error {
	gid := c.r.groupOf(keys[0])
	if class == admission.Unmetered || c.ticket.Held() || !c.r.Admission().LimitsForwards(gid) {
		return nil
	}
	c.ticket.Add(gid, class, heavyWeight+len(keys))
	return c.awaitTurn(ctx, c.r.cfg.Timeout)
}
