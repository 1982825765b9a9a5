package router

import (
	"cmp"
	"context"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/local/budget"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/overload"
)

var _ coordinator.Session = (*Conn)(nil)

// Coordinator returns what runs the transactions of this router's connections.
func (r *Router) Coordinator() *coordinator.Coordinator { return r.txns }

// dropReply is lanes.Config.DropReply.
func (r *Router) dropReply(lane shard.Lane, seq uint64, s shard.ID) {
	r.txns.DropReply(txn.ID{Lane: lane, Seq: seq}, s)
}

// Run implements coordinator.Session.
func (c *Conn) Run(ctx context.Context, req coordinator.Request, redirect bool) (reply kv.Reply, err error) {
	if req.Receipt == nil { // otherwise the client's node does
		defer c.r.observe(1, time.Now())
	}
	if err := cmp.Or(c.r.checkSlots(req.Keys, redirect), c.PipelineErr()); err != nil {
		c.ticket.Leave() // that of a refused way
		return kv.Reply{}, err
	}
	began := false
	err = c.serve(ctx, c.weighTransaction(&req), func(ctx context.Context) (err error) {
		began = true
		c.r.recordKeys(req.Keys, !req.ReadOnly)
		reply, err = c.run(ctx, req)
		return err
	})
	if !began && req.Receipt != nil && c.overloadedFor(req.Keys) {
		err = coordinator.ErrLeaderOverloaded
	}
	return reply, err
}

// overloadedFor says whether the sender of a chain that has had no turn here should hold back its next ones.
func (c *Conn) overloadedFor(keys []kv.Key) bool {
	return c.forwardClass(keys) == overload.Forwards && c.r.Gates().Overloaded(c.r.groupOf(keys[0]), overload.Writes)
}

// run runs a transaction behind the writes in doubt.
func (c *Conn) run(ctx context.Context, req coordinator.Request) (kv.Reply, error) {
	if err := c.r.awaitConfig(ctx, nil); err != nil {
		return kv.Reply{}, err
	}
	if !req.ReadOnly {
		if err := c.doubts.AwaitKeys(ctx, req.Keys); err != nil {
			return kv.Reply{}, err
		}
	}
	req.Guard = c.doubts.Guard()
	if commit := c.r.sampleRequest(&req); commit != nil {
		defer commit.End()
	}
	return c.r.txns.Run(ctx, req)
}

// Watch implements coordinator.Session.
func (c *Conn) Watch(ctx context.Context, keys []kv.Key, redirect bool) (watches []txn.Watch, err error) {
	if err := c.r.checkSlots(keys, redirect); err != nil {
		return nil, err
	}
	err = c.serve(ctx, request{timeout: c.r.cfg.Timeout}, func(ctx context.Context) (err error) {
		watches, err = c.r.txns.Watch(ctx, keys)
		return err
	})
	c.noteWrite(err) // the EXEC that follows is refused
	return watches, err
}

// checkSlots refuses a transaction that Redis Cluster would not run on this node.
func (r *Router) checkSlots(keys []kv.Key, redirect bool) error {
	for len(keys) > 0 && keys[0].IsRecord() { // It belongs to a script that declares no key.
		keys = keys[1:]
	}
	if redirect && len(keys) > 0 {
		if !oneSlot(keys) {
			return txn.Refusal(textCrossSlot)
		}
		first := []byte(keys[0].Name)
		if client := r.ledElsewhere(r.keys().Of(first)); client != "" && !r.keys().Displaced(first) {
			return txn.Refusal(movedReply(first, client).Data)
		}
	}
	return nil
}

func (r *Router) recordKeys(keys []kv.Key, write bool) {
	for _, key := range keys {
		if key.IsRecord() {
			continue
		}
		name := []byte(key.Name)
		r.cfg.Traffic.Record(r.keys().Of(name), key.DB, name, write)
	}
}

// atomically executes one command as a transaction.
func (c *Conn) atomically(cmd kv.Command) kv.Reply {
	replies, err := c.transact(cmd)
	if err != nil {
		return kv.ErrorOf(err).Reply()
	}
	return replies[0]
}

// transact executes commands of a pipeline as one transaction.
func (c *Conn) transact(cmds ...kv.Command) ([]kv.Reply, error) {
	replies := make([]kv.Reply, len(cmds))
	return replies, c.runBody(cmds, func(exec execFunc) (err error) {
		for i := 0; i < len(cmds) && err == nil; i++ {
			replies[i], err = exec(cmds[i])
		}
		return err
	})
}

// execFunc is coordinator.Tx.Exec, and takes memory for the reply.
type execFunc func(kv.Command) (kv.Reply, error)

// runBody runs a transaction whose body executes commands of a pipeline.
func (c *Conn) runBody(cmds []kv.Command, body func(execFunc) error) error {
	req := coordinator.Request{ReadOnly: !slices.ContainsFunc(cmds, kv.Command.IsWrite)}
	req.NoTouch = len(cmds) > 0 && !slices.ContainsFunc(cmds, kv.Command.Touches)
	for _, cmd := range cmds {
		packed, _ := cmd.Packed()
		req.Keys, req.Bytes = append(req.Keys, cmd.AllKeys()...), req.Bytes+max(cmd.Size(), packed)
	}
	if len(cmds) == 1 && cmds[0].Has(kv.FlagKeepsSource) {
		req.Shared, req.Keys = req.Keys[:1], req.Keys[1:]
	}
	req.Body = func(ctx context.Context, tx coordinator.Tx) (kv.Reply, error) {
		return kv.Reply{}, body(func(cmd kv.Command) (reply kv.Reply, err error) {
			if reply, err = tx.Exec(cmd); err == nil {
				err = budget.From(ctx).Grow(ctx, int64(tx.KeepReply(reply)))
			}
			return reply, err
		})
	}
	ctx := c.deadline.Context()
	defer c.deadline.Resume(ctx)
	_, err := c.run(ctx, req)
	c.noteDoubt(err)
	return err
}
