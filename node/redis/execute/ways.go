package execute

import (
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/messaging/blocking"
	"shardkv/node/redis/plan"
	"shardkv/node/redis/reply"
	"shardkv/node/router/coordinator"
)

// choose gathers the facts for package plan. blocked says that the only item is a blocking pop.
func (c *conn) choose(items []item, history plan.History, blocked bool) plan.Choice {
	c.findAnchor(items)
	options := c.options()
	return plan.Next(&plan.Facts{
		Waiting: len(items),
		Item:    func(i int) plan.Item { return c.describe(&items[i]) },
		LedElsewhere: func(n int) bool {
			return c.config.outbox != nil && !c.client.NoTouch.Load() && c.session.open().Forwards(c.routingKeys(items[:n]))
		},
		Families: c.config.families(), Redirect: options.Redirect, Ordered: options.Ordered,
		Tracking: c.tracker.Options() != nil, Failed: c.session.pipelineErr() != nil, Idle: c.poller.Idle(),
		Blocking: blocked, AmongScripts: blocked && c.config.advisor.UsesAny(items[0].data.AllKeys()),
		Anchored: items[0].anchor != nil,
	}, history)
}

func (c *conn) describe(it *item) plan.Item {
	k, e := it.call, it.script()
	switch {
	case it.onData():
		return plan.Item{Kind: plan.Data, Data: &it.data}
	case k.cmd == nil:
		return plan.Item{Kind: plan.Reply}
	case k.tx == nil:
		return plan.Item{Kind: plan.Publish}
	case e == nil:
		return plan.Item{Kind: plan.Exec, Keys: len(k.tx.request.Keys), Commands: k.tx.commands, Alone: k.tx.alone, Watches: len(k.tx.request.Watches) > 0}
	}
	sentBack := e.missing || c.config.outbox != nil && c.config.outbox.SentBack(e.name)
	return plan.Item{Kind: plan.Script, Keys: len(k.tx.request.Keys), Bytes: argsSize(k.args[2:]), Writes: !e.readOnly, SentBack: sentBack}
}

// take executes and answers the first of some items, and returns how many. With 0, none has taken
// effect. Every way that fetches replies keeps pace with the client.
func (p *pipeline) take(choice plan.Choice, items []item) int {
	c, way := p.conn, choice.Way
	if way == plan.Local {
		c.newChain(items...).answer(c.session.pipelineErr(), c.client.Touch())
		return len(items)
	}
	if c.io.Pace.Large() && (c.config.Closing.Load() || c.io.Pace.Hold() != nil) {
		c.quit = true
		return 0
	}
	c.session.running = items
	defer func() { c.session.running = nil }()
	start, before := c.client.Touch(), c.io.Writer.Sent()
	if way == plan.Rounds {
		p.runRounds(items, start)
	} else {
		ch := c.newChain(items...)
		err := p.runTogether(choice, ch)
		if isRefusal(err) || err != nil && c.session.hungUp.Load() && kv.ErrorOf(err).Code.Retryable() { // Nobody would read that error.
			return 0
		}
		ch.answer(err, start)
		items = items[:ch.ran]
	}
	weight := 0
	for _, it := range items {
		weight += it.weight()
	}
	c.io.Pace.Record(len(items), weight, c.io.Writer.Sent()-before)
	return len(items)
}

// isRefusal says that nothing has taken effect, and that another way must follow.
func isRefusal(err error) bool {
	return err == errUnchain || err == coordinator.ErrNotWide || err == coordinator.ErrNotForwarded
}

func (p *pipeline) runTogether(choice plan.Choice, ch *chain) error {
	switch c := p.conn; choice.Way {
	case plan.Probes:
		return ch.probe()
	case plan.Wide, plan.SpanningRead:
		return p.runWide(ch, choice)
	case plan.Forwarded:
		c.session.beginWatch(true)
		defer c.session.endWatch()
		return ch.forward(c.session.ctx)
	case plan.Chain:
		return ch.commit()
	}
	return ch.commitAlone()
}

// runRounds executes and answers commands on data. Large replies are written while later commands run.
func (p *pipeline) runRounds(items []item, start time.Time) {
	c, cmds := p.conn, commandsOf(items, p.cmds)
	p.pages.cmds = cmds
	p.pages.answered = 0
	replies := c.session.do(p.pages.ctx, cmds, c.options())
	p.pages.cmds = nil
	written, n := p.pages.answered, min(len(cmds), len(replies))
	c.invalidate(cmds[written:n], replies[written:n])
	for i := range items {
		cmds[i] = items[i].asSent()
	}
	c.answerData(cmds[:n], replies[:n], written, time.Since(start))
	if n < len(cmds) {
		c.answer(reply.Errorf("ERR internal error: %d replies to %d commands", n, len(cmds)))
		c.quit = true
	}
	clear(cmds)
	p.cmds = cmds[:0]
}

// commandsOf returns the commands on data of some items, with those of their EXECs.
func commandsOf(items []item, buffer []kv.Command) []kv.Command {
	cmds := withRoom(buffer, len(items))
	for _, it := range items {
		if it.onData() {
			cmds = append(cmds, it.data)
		} else if it.call.tx != nil {
			cmds = append(cmds, it.call.tx.commands...)
		}
	}
	return cmds
}

// runWide has the Backend execute the items' commands as one batch.
func (p *pipeline) runWide(ch *chain, choice plan.Choice) error {
	c := p.conn
	b := coordinator.WideBatch{Commands: commandsOf(ch.items, p.cmds), MaySpan: choice.MaySpan, NoRetry: len(ch.items) > 1}
	b.Unlogged = choice.Way == plan.SpanningRead
	p.cmds = b.Commands[:0]
	defer clear(b.Commands)
	for _, it := range ch.items {
		if k := it.call; k != nil && k.tx != nil {
			b.Execs++
			b.Watches = append(b.Watches, k.tx.request.Watches...)
			for _, cmd := range k.tx.commands {
				c.track(cmd, k.tx.tracked)
			}
		}
	}
	c.session.beginWatch(b.Execs > 0 || slices.ContainsFunc(b.Commands, mayTakeLong))
	defer c.session.endWatch()
	replies, err := c.session.open().RunWide(c.session.ctx, b, c.config.Redirect)
	if err == nil {
		ch.distribute(replies)
		c.invalidate(b.Commands, replies)
	}
	return err
}

// distribute hands the replies of a wide batch to the items, and to the commands of their EXECs.
func (ch *chain) distribute(replies []kv.Reply) {
	for i, it := range ch.items {
		if it.onData() {
			ch.replies[i], replies = replies[0], replies[1:]
		} else if tx := it.call.tx; tx != nil {
			tx.replayed = false // A chain that failed may have run it before.
			for j := range tx.queue {
				if tx.queue[j].cmd.OnData {
					tx.queue[j].reply, replies = replies[0], replies[1:]
				}
			}
		}
	}
}

// probe gets the replies to polls by reads, unless a queue has elements.
func (ch *chain) probe() error {
	c := ch.conn
	ch.replies, _ = blocking.Probe(commandsOf(ch.items, nil), func(probes ...kv.Command) []kv.Reply {
		options := c.options()
		options.ReadOnly = false // A probe stands for a write, which is never stale.
		return c.session.do(c.session.ctx, probes, options)
	})
	if ch.replies == nil {
		return errUnchain
	}
	if slices.ContainsFunc(ch.replies, blocking.Retryable) {
		c.session.open().FailPipeline()
	}
	return nil
}

// answerData counts and answers commands on data, whichever way they took. The pageWriter may
// have written the first replies.
func (c *conn) answerData(cmds []kv.Command, replies []kv.Reply, written int, took time.Duration) {
	c.stats.RanData(c.client, cmds, replies, took)
	c.poller.Observe(cmds[written:], replies[written:])
	c.answer(replies[written:]...)
}
