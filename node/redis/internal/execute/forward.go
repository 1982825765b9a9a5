package execute

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/internal/coordinator"
)

// Scripts that write run at the leader of their keys, with the commands that share their chain.
// The leader sends back whatever is unusual, and the client's node then runs it itself. So limits
// and errors are always those of that node. See internal/txn/DESIGN.md.

// maxForwardBytes bounds the arguments of the items that are forwarded together.
const maxForwardBytes = 256 << 10

// runForwarded has another node execute the first of some items, answers them, and returns how
// many. With 0, none has taken effect.
func (p *pipeline) runForwarded(items []item) int {
	c := p.conn
	if !slices.ContainsFunc(items, item.isWritingScript) {
		return 0
	}
	ch, start := &chain{conn: c, items: items}, c.client.Touch()
	keys := ch.request().Keys
	if !c.mayForward(items, keys) {
		return 0
	}
	watch := c.io.WatchHangUp(c.session.hangUp)
	err := c.forward(c.session.ctx, ch, keys)
	watch.Stop()
	switch {
	case err == coordinator.ErrNotForwarded:
		return 0
	case err == nil:
		publish(c.config.Broker, outcomesOf(items[:ch.ran]))
	default:
		ch.ran = len(items)
	}
	ch.answer(err, time.Since(start))
	return ch.ran
}

func (it item) script() *evalCall {
	if it.onData() || it.call.tx == nil {
		return nil
	}
	return it.call.tx.script
}

func (it item) isWritingScript() bool { return it.script() != nil && !it.script().readOnly }

// mayForward leaves out a client that tracks, since its reads are registered as they run.
func (c *conn) mayForward(items []item, keys []kv.Key) bool {
	if c.config.outbox == nil || c.config.Redirect || c.tracker.Options() != nil || !c.session.open().Forwards(keys) {
		return false
	}
	size := 0
	for _, it := range items {
		switch {
		case it.onData() && (it.data.Oversized() != "" || it.data.Op == kv.OpRestore):
			return false
		case it.onData():
			size += it.data.Size()
		case it.call.tx == nil: // it stays here
		case it.script() == nil || c.config.outbox.SentBack(it.script().name):
			return false
		default:
			size += argsSize(it.call.args[2:])
		}
	}
	return size <= maxForwardBytes
}

// forward has the leader of some keys run a chain, and fills in its outcomes.
func (c *conn) forward(ctx context.Context, ch *chain, keys []kv.Key) error {
	body := ch.encodeRequest(c.client.User(), c.client.DB(), c.config.Tracking.Active()) // now, since the sending may outlast the items
	ch.replies = make([]kv.Reply, len(ch.items))
	result, err := c.session.open().Forward(ctx, keys, func(ctx context.Context, node string, receipt txn.Receipt) ([]byte, error) {
		return c.config.outbox.Ask(ctx, node, keys[0], append(receipt.Append(nil), body...))
	})
	if err != nil {
		return err
	}
	written, ok := ch.readResult(result)
	if !ok {
		return txn.ErrInDoubt
	}
	c.invalidateWritten(written)
	return nil
}

// popAmongScripts executes a pop in the queue of the scripts that use its key, which it would
// otherwise make conflict.
func (c *conn) popAmongScripts(ctx context.Context, cmd kv.Command) kv.Reply {
	ch := &chain{conn: c, items: []item{{data: cmd}}}
	request, err := ch.request(), coordinator.ErrNotForwarded
	if c.mayForward(ch.items, request.Keys) {
		err = c.forward(ctx, ch, request.Keys)
	}
	if err == coordinator.ErrNotForwarded {
		ch.replies = make([]kv.Reply, 1)
		request.NoRetry = false
		request.Body = func(ctx context.Context, tx coordinator.Tx) (kv.Reply, error) {
			s := scope{conn: c, ctx: ctx, tx: tx}
			ch.replies[0] = s.keep(s.exec(cmd))
			return kv.Reply{}, s.err
		}
		_, err = c.session.open().Run(ctx, request, false)
	}
	if err != nil {
		return kv.ErrorOf(err).Reply()
	}
	return ch.replies[0]
}
