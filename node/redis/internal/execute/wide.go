package execute

import (
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/version"
	"shardkv/node/internal/coordinator"
)

// wideBatch gathers the commands of consecutive items that would wait for each other, or need a
// transaction. If one group has all their keys, the Backend logs them together instead. The items
// are then answered like those of a chain.
type wideBatch struct {
	coordinator.WideBatch
	items  int
	weight int
	keys   int
	costs  costs
	cost   int  // of the items one by one
	reads  int  // items that only read
	writes int  // items that write
	full   bool // it had no room for the next item
}

// add takes the next item, or returns false, after which it must not be called again.
func (b *wideBatch) add(c *conn, it item) bool {
	cmds, ok := c.appendCommands(b.Commands, it)
	added := cmds[len(b.Commands):]
	weight := b.weight
	for _, cmd := range added {
		ok = ok && coordinator.FitsWide(cmd)
		weight += cmd.Weight()
	}
	if slices.ContainsFunc(added, kv.Command.IsWrite) {
		b.writes++
	} else if len(added) > 0 {
		b.reads++
	}
	ok = ok && b.writes >= max(b.reads, 1) // reads are cheaper outside the log
	b.keys += it.keyCount()
	b.full = ok && (len(cmds) > coordinator.MaxWideCommands || weight > coordinator.MaxWideWeight || b.keys > maxChainKeys)
	if !ok || b.full {
		clear(added)
		b.Commands = cmds[:len(b.Commands)]
		return false
	}
	b.Commands, b.weight = cmds, weight
	b.cost += b.costs.add(it)
	b.items++
	if !it.onData() && it.call.tx != nil {
		b.Execs++
	}
	return true
}

// appendCommands appends an item's commands on data, and tracks the reads of an EXEC. It returns false
// if the item needs a transaction.
func (c *conn) appendCommands(cmds []kv.Command, it item) ([]kv.Command, bool) {
	if it.onData() {
		return append(cmds, it.data), true
	}
	tx := it.call.tx
	if tx == nil {
		return cmds, true
	}
	if tx.script != nil || tx.refusal != nil || tx.alone || tx.notWide || len(tx.queue) > coordinator.MaxWideCommands {
		return cmds, false
	}
	for i := range tx.queue {
		switch queued := &tx.queue[i]; {
		case queued.cmd.OnData:
			data, err := c.gate.parse(c.client.DB(), queued.cmd, queued.args)
			if err != nil || data.Op == kv.OpRestore { // the transaction unpacks it
				return cmds, false
			}
			c.track(data, tx.tracked)
			cmds = append(cmds, data)
		case queued.cmd.Publishes():
			message, err := publication(queued.args)
			if err != nil {
				return cmds, false
			}
			queued.outcome = message
		default:
			return cmds, false
		}
	}
	return cmds, true
}

// runWide executes and answers the first of some items as a wide batch, and returns how many. With 0,
// none has taken effect. Unless it is full, the batch must take at least so many items, or it would
// break up a chain.
func (p *pipeline) runWide(items []item, least int) int {
	c := p.conn
	if !slices.ContainsFunc(items, item.mayWait) || c.config.ClusterVersion() < version.V4 {
		return 0
	}
	b := wideBatch{costs: costs{families: c.config.families()}}
	b.Commands = withRoom(p.cmds, len(items))
	for _, it := range items {
		if !b.add(c, it) {
			break
		}
	}
	p.cmds = b.Commands[:0]
	defer clear(b.Commands)
	if b.cost == 0 || b.items < least && !b.full {
		return 0
	}
	if !p.awaitReader() {
		return len(items)
	}
	if c.commitWide(items[:b.items], b.WideBatch) {
		return b.items
	}
	p.notWide = true
	if b.items == 1 && b.Execs == 1 {
		items[0].call.tx.notWide = true
	}
	return 0
}

// commitWide sends the batch of some items. It answers them, unless they must go another way.
func (c *conn) commitWide(items []item, b coordinator.WideBatch) bool {
	start := c.client.Touch()
	replies, err := c.session.runWide(b)
	if err == coordinator.ErrNotWide {
		return false
	}
	ch := chain{conn: c, items: items, ran: len(items), replies: make([]kv.Reply, len(items))}
	if err == nil {
		ch.distribute(replies)
		c.invalidate(b.Commands, replies)
		publish(c.config.Broker, outcomesOf(items))
	}
	ch.answer(err, time.Since(start))
	return true
}

// distribute hands the replies of a wide batch to the items, and to the commands of their EXECs.
func (ch *chain) distribute(replies []kv.Reply) {
	for i, it := range ch.items {
		if it.onData() {
			ch.replies[i], replies = replies[0], replies[1:]
		} else if tx := it.call.tx; tx != nil {
			for j := range tx.queue {
				if tx.queue[j].cmd.OnData {
					tx.queue[j].reply, replies = replies[0], replies[1:]
				}
			}
		}
	}
}
