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

// A chain is consecutive items of a pipeline that run as one transaction, because one by one
// they would wait for each other. Its members see each other's writes in order, and are answered
// after the one commit. If it certainly did not commit, they run one by one after all, so a
// chain adds no error but the shared -TIMEOUT of a commit in doubt.

const (
	// Costs are in round trips to a group, roughly.
	waitCost        = 1
	transactionCost = 2
	chainCost       = 4 // items that cost less run one by one

	// A chain takes along maxChainGap items in a row that have no cost; more are faster as a batch.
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

// costs estimates how long items wait for earlier ones, by the rules of the router. It takes
// keys of different slots to be in different shards.
type costs struct {
	families *shard.Families
	pending  bool                     // commands on data precede, since the last wait
	writes   kv.PendingWrites[uint16] // by slot
}

func (w *costs) add(it item) (cost int) {
	switch {
	case it.onData():
		return w.addData(it.data)
	case it.call.tx != nil:
		cost = transactionCost
	case it.publishes() && w.pending:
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

// mayWait is a quick test without which an item has no cost.
func (it item) mayWait() bool {
	if !it.onData() {
		return true
	}
	spec := it.data.Op.Spec()
	return spec.Keys.First != spec.Keys.Last || spec.Flags.Has(kv.FlagWakes|kv.FlagMovableKeys) || it.data.Alone()
}

// nextGroup returns how many of the first items are executed next, and whether as a chain.
// A chain has about limit members at most.
func nextGroup(items []item, limit int, families *shard.Families) (n int, chained bool) {
	if first := items[0]; !first.onData() && first.call.tx == nil { // it waits for no item
		return leading(items, func(it item) bool { return !it.onData() && it.call.tx == nil }), false
	}
	if !slices.ContainsFunc(items, item.mayWait) {
		return len(items), false
	}
	w := costs{families: families}
	total, gap, keys, end := 0, 0, 0, 0
	for ; n < len(items); n++ {
		it := items[n]
		cost := w.add(it)
		if keys += it.keyCount(); keys > maxChainKeys || it.alone() || cost > 0 && gap > maxChainGap || total >= chainCost && n >= limit {
			break
		}
		if total += cost; cost > 0 {
			gap, end = 0, n+1
		} else if it.onData() && it.data.Op.Spec().OnCollections() {
			gap += collectionGap
		} else if it.onData() {
			gap++
		}
		if gap > maxChainGap && total >= chainCost {
			return end, true
		}
	}
	return max(n, 1), total >= chainCost
}

func (it item) alone() bool { return !it.onData() && it.call.tx != nil && it.call.tx.alone }

func (it item) keyCount() int {
	if it.onData() {
		return len(it.data.Keys())
	} else if it.call.tx != nil {
		return len(it.call.tx.request.Keys)
	}
	return 0
}

// chain is the state of one chain's transaction.
type chain struct {
	conn    *conn
	items   []item
	replies []kv.Reply // of the commands on data, by item
	ran     int        // items of the last run
	runs    int
}

// runChain executes and answers the first of some items, and returns how many. With 0, none
// has taken effect.
func (c *conn) runChain(items []item) int {
	ch := &chain{conn: c, items: items, replies: make([]kv.Reply, len(items))}
	start := c.client.Touch()
	_, err := c.transact(ch.request(), ch.run)
	switch {
	case err == nil:
		publish(c.config.Broker, outcomesOf(items[:ch.ran]))
	case !errors.Is(err, txn.ErrInDoubt):
		c.session.open().EndPipeline() // no command has failed yet
		return 0
	}
	ch.answer(err, time.Since(start))
	return ch.ran
}

func (ch *chain) request() coordinator.Request {
	r := coordinator.Request{ReadOnly: true, NoRetry: true}
	for _, it := range ch.items {
		if it.onData() {
			r.Keys, r.ReadOnly = append(r.Keys, it.data.AllKeys()...), r.ReadOnly && !it.data.IsWrite()
		} else if tx := it.call.tx; tx != nil {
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
	for ch.ran = 0; ch.ran < len(ch.items) && s.alive(); ch.ran++ {
		switch member := ch.items[ch.ran]; {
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

// answer answers the items that ran. err is nil if they have committed.
func (ch *chain) answer(err error, took time.Duration) {
	c := ch.conn
	weight, before := 0, c.io.Writer.Sent()
	for i, it := range ch.items[:ch.ran] {
		switch {
		case it.onData():
			if weight += weigh(it.data); err != nil {
				ch.replies[i] = reply.Error(err)
			}
			c.stats.RanData(c.client, []kv.Command{it.asSent()}, ch.replies[i:], took)
			c.poller.Observe([]kv.Command{it.data}, ch.replies[i:i+1])
			c.answer(ch.replies[i])
		case it.call.cmd == nil:
			c.answer(it.call.reply)
		case err == nil:
			c.deliver(it.call, took)
		case it.publishes():
			c.finish(it.call, reply.Error(cmp.Or(c.session.pipelineErr(), err)), took)
		default:
			c.finish(it.call, reply.Error(err), took)
		}
	}
	c.io.Pace.Record(ch.ran, weight, c.io.Writer.Sent()-before)
}
