package router

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/txn"
	"shardkv/node/peers/rpc"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/delivery"
	"shardkv/node/router/overload"
)

var _ coordinator.Forwarder = (*Conn)(nil)

const (
	logTimeFor     = 10 * time.Second       // how long a group's log time is used for receipts
	logTimeTimeout = 250 * time.Millisecond // of the query for it
)

// Forwards implements coordinator.Forwarder.
func (c *Conn) Forwards(keys []kv.Key) bool {
	r := c.r
	if len(keys) == 0 || c.failure != nil || c.doubts.Any() || !r.dispatcher.KnowsKeys() {
		return false
	}
	gid := r.groupOf(keys[0])
	if node, _ := r.cfg.Table.Leader(gid); gid == 0 || node == "" || node == r.cfg.Self {
		return false
	}
	return !c.SpansGroups(keys)
}

// SpansGroups implements coordinator.Forwarder.
func (c *Conn) SpansGroups(keys []kv.Key) bool {
	if len(keys) < 2 {
		return false
	}
	gid := c.r.groupOf(keys[0])
	return slices.ContainsFunc(keys[1:], func(key kv.Key) bool { return c.r.groupOf(key) != gid })
}

// groupOf returns the group that serves a key, or 0.
func (r *Router) groupOf(key kv.Key) shard.GID {
	return r.dispatcher.Serving(r.keys().Of([]byte(key.Name)))
}

// Forward implements coordinator.Forwarder.
func (c *Conn) Forward(ctx context.Context, keys []kv.Key, ask coordinator.Forward) ([]byte, error) {
	return c.forward(ctx, keys, false, ask)
}

// ForwardConfined implements coordinator.Forwarder.
func (c *Conn) ForwardConfined(ctx context.Context, keys []kv.Key, ask coordinator.Forward) ([]byte, error) {
	return c.forward(ctx, keys, true, ask)
}

func (c *Conn) forward(ctx context.Context, keys []kv.Key, confined bool, ask coordinator.Forward) (reply []byte, err error) {
	start := time.Now()
	r, class := c.weighForward(keys)
	err = c.serve(ctx, r, func(ctx context.Context) (err error) {
		if !confined && c.doubts.BehindAbandoned() { // only here can its undeclared keys be checked
			return coordinator.ErrNotForwarded
		}
		if err := c.doubts.AwaitKeys(ctx, keys); err != nil {
			return err
		}
		reply, err = c.r.runAtLeader(ctx, keys, confined, ask, class)
		return err
	})
	if err != coordinator.ErrNotForwarded {
		c.r.observe(1, start)
	}
	return reply, err
}

// runAtLeader sends a transaction once, and fetches its receipt if the answer is lost.
func (r *Router) runAtLeader(ctx context.Context, keys []kv.Key, confined bool, ask coordinator.Forward, class overload.Class) ([]byte, error) {
	r.txns.CountWrites(coordinator.Forwarded, 1)
	receipt, ok := r.newReceipt(ctx, keys[0])
	if !ok {
		r.txns.CountRefusal(coordinator.Forwarded, coordinator.ReasonUnavailable)
		return nil, coordinator.ErrNotForwarded
	}
	start := time.Now()
	reply, err := r.askLeader(ctx, ask, receipt, class)
	if ctx.Err() == context.Canceled { // The leader learns of no hang-up, and would go on serving those who have left.
		r.Gates().NoteWait(r.groupOf(keys[0]), overload.ForwardsOf(keys[0]), time.Since(start))
	}
	if err == txn.ErrInDoubt {
		reply, err = r.recall(ctx, receipt, r.writableShards(keys, confined))
	}
	r.txns.EndReceipt(receipt, reply)
	if err == coordinator.ErrNotForwarded {
		r.txns.CountRefusal(coordinator.Forwarded, coordinator.ReasonOther)
	}
	return reply, err
}

// logTime is what a group's leader has said of its log time.
type logTime struct {
	now     int64
	heardAt time.Time
}

// newReceipt returns a receipt in the shard of a key. Its stamp comes from the key's leader, since
// log time may be far from this node's clock, and an expired receipt cannot be recalled.
func (r *Router) newReceipt(ctx context.Context, key kv.Key) (_ txn.Receipt, ok bool) {
	s := r.keys().Of([]byte(key.Name))
	gid := r.dispatcher.Serving(s)
	stored, _ := r.logTimes.Load(gid)
	if known, ok := stored.(logTime); ok && time.Since(known.heardAt) < logTimeFor {
		return r.txns.NewReceipt(s, known.now)
	}
	ctx, cancel := context.WithTimeout(ctx, logTimeTimeout)
	defer cancel()
	answers, err := r.cluster(ctx).Query([]txn.Query{{Kind: txn.Load, Ops: []txn.Op{{Key: key}}}})
	if err != nil || answers[0].Verdict != txn.OK {
		return txn.Receipt{}, false
	}
	r.logTimes.Store(gid, logTime{answers[0].Now, time.Now()})
	return r.txns.NewReceipt(s, answers[0].Now)
}

// askLeader sends a transaction once. Its errors are coordinator.ErrNotForwarded and txn.ErrInDoubt.
func (r *Router) askLeader(ctx context.Context, ask coordinator.Forward, receipt txn.Receipt, class overload.Class) ([]byte, error) {
	asking, cancel := context.WithTimeout(ctx, r.cfg.Timeout*3/4) // leaves time to fetch the receipt
	defer cancel()
	gid := r.dispatcher.Serving(receipt.Shard)
	timing := r.Gates().Time(gid, class, time.Time{})
	out := r.forwards.Deliver(asking, delivery.Request[forwarded]{Body: forwarded{ask, receipt}, Shard: receipt.Shard, Alone: true, Once: true})[0]
	timing.End(out.Final && out.Answer.err != coordinator.ErrNotForwarded) // That one may never have been sent.
	switch {
	case out.Final && out.Answer.err == coordinator.ErrLeaderOverloaded:
		r.Gates().NoteWait(gid, overload.Forwards, r.Gates().ForwardedWait())
	case out.Final:
		return out.Answer.reply, out.Answer.err
	case out.InDoubt:
		return nil, txn.ErrInDoubt
	}
	return nil, coordinator.ErrNotForwarded
}

// writableShards returns the shards that a forwarded transaction may write, that of its receipt first.
func (r *Router) writableShards(keys []kv.Key, confined bool) []shard.ID {
	shards := txn.ShardsOf(r.keys(), keys)
	if confined {
		return shards
	}
	for s := range shard.ID(r.cfg.Shards) {
		shards = append(shards, s)
	}
	return shards
}

// recall learns from its receipt what became of a transaction whose answer was lost.
func (r *Router) recall(ctx context.Context, receipt txn.Receipt, shards []shard.ID) ([]byte, error) {
	if errors.Is(ctx.Err(), context.Canceled) { // the client has left, so what has not committed must not
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(r.ctx, r.cfg.Timeout/4)
		defer cancel()
	}
	reply, err := receipt.Fetch(r.cluster(ctx), shards)
	if errors.Is(err, txn.ErrConflict) {
		return nil, coordinator.ErrNotForwarded
	}
	return reply, err
}

type forwarded struct {
	ask     coordinator.Forward
	receipt txn.Receipt
}

type forwardAnswer struct {
	reply []byte
	err   error // nil, or one that coordinator.Forward names
}

// forwardProtocol is the delivery.Protocol of forwarded transactions, each of which travels alone.
type forwardProtocol struct{}

func (forwardProtocol) Send(ctx context.Context, node string, _ shard.GID, requests []delivery.Request[forwarded]) ([]forwardAnswer, error) {
	f := requests[0].Body
	reply, err := f.ask(ctx, node, f.receipt)
	switch {
	case err == nil, err == coordinator.ErrNotForwarded, err == coordinator.ErrLeaderOverloaded, err == txn.ErrInDoubt:
		return []forwardAnswer{{reply, err}}, nil
	case errors.Is(err, transport.ErrNotSent):
		return nil, fmt.Errorf("%w: %w", rpc.ErrRefused, err)
	}
	return nil, err
}

func (forwardProtocol) Judge(delivery.Request[forwarded], shard.GID, forwardAnswer) (delivery.Reason, bool) {
	return delivery.Reason{}, true
}
