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

// maxForwardBytes bounds the arguments of the steps that are forwarded together.
const maxForwardBytes = 256 << 10

// runForwarded has another node execute the first of some steps, answers them, and returns how
// many. With 0, none has taken effect.
func (p *pipeline) runForwarded(steps []step) int {
	c := p.conn
	if !slices.ContainsFunc(steps, step.isWritingScript) {
		return 0
	}
	ch, start := &chain{conn: c, steps: steps}, c.client.Touch()
	keys := ch.request().Keys
	if !c.mayForward(steps, keys) {
		return 0
	}
	watch := c.io.WatchHangUp(c.session.hangUp)
	err := c.forward(c.session.ctx, ch, keys)
	watch.Stop()
	switch {
	case err == coordinator.ErrNotForwarded:
		return 0
	case err == nil:
		publish(c.config.Broker, outcomesOf(steps[:ch.ran]))
	default:
		ch.ran = len(steps)
	}
	ch.answer(err, time.Since(start))
	return ch.ran
}

func (s step) script() *evalCall {
	if s.onData() || s.call.tx == nil {
		return nil
	}
	return s.call.tx.script
}

func (s step) isWritingScript() bool { return s.script() != nil && !s.script().readOnly }

// mayForward leaves out a client that tracks, since its reads are registered as they run.
func (c *conn) mayForward(steps []step, keys []kv.Key) bool {
	if c.config.Network == nil || c.config.Redirect || c.tracker.Options() != nil || !c.session.open().Forwards(keys) {
		return false
	}
	size := 0
	for _, s := range steps {
		switch {
		case s.onData() && (s.data.Oversized() != "" || s.data.Op == kv.OpRestore):
			return false
		case s.onData():
			size += s.data.Size()
		case s.call.tx == nil: // it stays here
		case s.script() == nil || c.config.scriptHints.staysHome(s.script().name):
			return false
		default:
			size += argsSize(s.call.args[2:])
		}
	}
	return size <= maxForwardBytes
}

// forward has the leader of some keys run a chain, and fills in its outcomes.
func (c *conn) forward(ctx context.Context, ch *chain, keys []kv.Key) error {
	request := forwardRequest{user: c.client.User(), db: c.client.DB(), listsWritten: c.config.Tracking.Active(), steps: ch.steps}
	body := request.encode() // now, since the sending may outlast the steps
	ch.replies = make([]kv.Reply, len(ch.steps))
	result, err := c.session.open().Forward(ctx, keys, func(ctx context.Context, node string, receipt txn.Receipt) ([]byte, error) {
		answer, err := c.config.outbox.ask(ctx, c.config, route{node, keys[0]}, append(receipt.Append(nil), body...))
		if err != nil {
			return nil, err
		}
		return c.config.readForwardAnswer(answer)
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
	ch := &chain{conn: c, steps: []step{{data: cmd}}}
	request, err := ch.request(), coordinator.ErrNotForwarded
	if c.mayForward(ch.steps, request.Keys) {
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
