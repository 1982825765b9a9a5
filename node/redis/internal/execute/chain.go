package execute

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/internal/coordinator"
	"shardkv/node/redis/internal/reply"
)

// A chain is consecutive steps of a pipeline that run as one transaction, because one by one
// they would wait for each other. Its members see each other's writes in order, and are answered
// after the one commit. If it certainly did not commit, they run one by one after all, so a
// chain adds no error but the shared -TIMEOUT of a commit in doubt.

const (
	// Costs are in round trips to a group, roughly.
	waitCost        = 1
	transactionCost = 2
	chainCost       = 4 // steps that cost less run one by one

	// A chain takes along maxChainGap steps in a row that have no cost; more are faster as a batch.
	// One on a collection counts as several, since a transaction may have to fetch its elements.
	maxChainGap   = 32
	collectionGap = 4

	maxChainKeys = 5000
	maxChainRuns = 3 // a chain that keeps meeting conflicts is given up

	// A chain starts no further member with chainBytes of writes and replies, or after a tenth of
	// the time of a script. It is given up at half of that time, so that a slow member never leaves
	// the others' commit short of time.
	chainBytes          = 1 << 20
	chainTimeShare      = 10
	chainInterruptShare = 2
)

var errUnchain = errors.New("ERR the commands must run one by one")

// costs estimates how long steps wait for earlier ones, by the rules of the router. It takes
// keys of different slots to be in different shards.
type costs struct {
	families *shard.Families
	pending  bool                     // commands on data precede, since the last wait
	writes   kv.PendingWrites[uint16] // by slot
}

func (w *costs) add(s step) (cost int) {
	switch {
	case s.onData():
		return w.addData(s.data)
	case s.call.tx != nil:
		cost = transactionCost
	case s.publishes() && w.pending:
		cost = waitCost
	}
	*w = costs{families: w.families}
	return cost
}

func (w *costs) addData(cmd kv.Command) (cost int) {
	keys := cmd.Keys()
	if w.families.Spans(keys) {
		*w = costs{families: w.families}
		return transactionCost
	}
	w.pending = true
	if len(keys) == 0 || !cmd.IsWrite() {
		return 0
	}
	slot := w.families.Slot(keys[0])
	if w.writes.Delay(cmd, slot) || cmd.Alone() && w.writes.EndIn(slot) {
		cost = waitCost
		*w = costs{families: w.families, pending: true}
	}
	w.writes.Add(slot)
	return cost
}

// mayWait is a quick test without which a step has no cost.
func (s step) mayWait() bool {
	if !s.onData() {
		return true
	}
	spec := s.data.Op.Spec()
	return spec.Keys.First != spec.Keys.Last || spec.Flags.Has(kv.FlagWakes|kv.FlagMovableKeys) || s.data.Alone()
}

// nextGroup returns how many of the first steps are executed next, and whether as a chain.
// A chain has about limit members at most.
func nextGroup(steps []step, limit int, families *shard.Families) (n int, chained bool) {
	if first := steps[0]; !first.onData() && first.call.tx == nil { // it waits for no step
		return leading(steps, func(s step) bool { return !s.onData() && s.call.tx == nil }), false
	}
	if !slices.ContainsFunc(steps, step.mayWait) {
		return len(steps), false
	}
	w := costs{families: families}
	total, gap, keys, end := 0, 0, 0, 0
	for ; n < len(steps); n++ {
		s := steps[n]
		cost := w.add(s)
		if keys += s.keyCount(); keys > maxChainKeys || s.alone() || cost > 0 && gap > maxChainGap || total >= chainCost && n >= limit {
			break
		}
		if total += cost; cost > 0 {
			gap, end = 0, n+1
		} else if s.onData() && s.data.Op.Spec().OnCollections() {
			gap += collectionGap
		} else if s.onData() {
			gap++
		}
		if gap > maxChainGap && total >= chainCost {
			return end, true
		}
	}
	return max(n, 1), total >= chainCost
}

func (s step) alone() bool { return !s.onData() && s.call.tx != nil && s.call.tx.alone }

func (s step) keyCount() int {
	if s.onData() {
		return len(s.data.Keys())
	} else if s.call.tx != nil {
		return len(s.call.tx.request.Keys)
	}
	return 0
}

// chain is the state of one chain's transaction.
type chain struct {
	conn    *conn
	steps   []step
	replies []kv.Reply // of the commands on data, by step
	ran     int        // steps of the last run
	runs    int
}

// runChain executes and answers the first of some steps, and returns how many. With 0, none
// has taken effect.
func (c *conn) runChain(steps []step) int {
	ch := &chain{conn: c, steps: steps, replies: make([]kv.Reply, len(steps))}
	start := c.client.Touch()
	_, err := c.transact(ch.request(), ch.run)
	switch {
	case err == nil:
		publish(c.config.Broker, outcomesOf(steps[:ch.ran]))
	case !errors.Is(err, txn.ErrInDoubt):
		c.session.open().EndPipeline() // no command has failed yet
		return 0
	}
	ch.answer(err, time.Since(start))
	return ch.ran
}

func (ch *chain) request() coordinator.Request {
	r := coordinator.Request{ReadOnly: true, NoRetry: true}
	for _, s := range ch.steps {
		if s.onData() {
			r.Keys, r.ReadOnly = append(r.Keys, s.data.AllKeys()...), r.ReadOnly && !s.data.IsWrite()
		} else if tx := s.call.tx; tx != nil {
			r.Keys, r.ReadOnly = append(r.Keys, tx.request.Keys...), r.ReadOnly && tx.request.ReadOnly
		}
	}
	return r
}

// run is the body of the transaction. An error of one member, such as a limit, fails it whole.
func (ch *chain) run(s *scope) {
	if ch.runs++; ch.runs > maxChainRuns {
		s.fail(errUnchain)
	}
	limit := ch.conn.config.ScriptTimeout
	ctx, cancel := context.WithTimeout(s.ctx, limit/chainInterruptShare)
	defer cancel()
	s.ctx, s.chained = ctx, true
	start := time.Now()
	for ch.ran = 0; ch.ran < len(ch.steps) && s.alive(); ch.ran++ {
		switch member := ch.steps[ch.ran]; {
		case !member.onData() && member.call.tx == nil:
		case ch.ran > 0 && (time.Since(start) > limit/chainTimeShare || s.held+s.sent > chainBytes):
			return
		case member.onData():
			ch.replies[ch.ran] = s.keep(s.exec(member.data))
		default:
			member.call.run(s)
		}
	}
}

// answer answers the steps that ran. err is nil if they have committed.
func (ch *chain) answer(err error, took time.Duration) {
	c := ch.conn
	weight, before := 0, c.io.Writer.Sent()
	for i, s := range ch.steps[:ch.ran] {
		switch {
		case s.onData():
			if weight += weigh(s.data); err != nil {
				ch.replies[i] = reply.Error(err)
			}
			c.stats.RanData(c.client, []kv.Command{s.asSent()}, ch.replies[i:], took)
			c.poller.Observe([]kv.Command{s.data}, ch.replies[i:i+1])
			c.answer(ch.replies[i])
		case s.call.cmd == nil:
			c.answer(s.call.reply)
		case err == nil:
			c.deliver(s.call, took)
		case s.publishes():
			c.finish(s.call, reply.Error(cmp.Or(c.session.pipelineErr(), err)), took)
		default:
			c.finish(s.call, reply.Error(err), took)
		}
	}
	c.io.Pace.Record(ch.ran, weight, c.io.Writer.Sent()-before)
}
