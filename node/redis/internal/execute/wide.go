package execute

import (
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/version"
	"shardkv/node/internal/coordinator"
)

// wideBatch gathers the commands of consecutive steps that would wait for each other, or need a
// transaction. If one group has all their keys, the Backend logs them together instead. The steps
// are then answered like those of a chain.
type wideBatch struct {
	coordinator.WideBatch
	steps  int
	weight int
	keys   int
	costs  costs
	cost   int  // of the steps one by one
	reads  int  // steps that only read
	writes int  // steps that write
	full   bool // it had no room for the next step
}

// add takes the next step, or returns false, after which it must not be called again.
func (b *wideBatch) add(c *conn, s step) bool {
	cmds, ok := c.appendCommands(b.Commands, s)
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
	b.keys += s.keyCount()
	b.full = ok && (len(cmds) > coordinator.MaxWideCommands || weight > coordinator.MaxWideWeight || b.keys > maxChainKeys)
	if !ok || b.full {
		clear(added)
		b.Commands = cmds[:len(b.Commands)]
		return false
	}
	b.Commands, b.weight = cmds, weight
	b.cost += b.costs.add(s)
	b.steps++
	if !s.onData() && s.call.tx != nil {
		b.Execs++
	}
	return true
}

// appendCommands appends a step's commands on data, and tracks the reads of an EXEC. It returns false
// if the step needs a transaction.
func (c *conn) appendCommands(cmds []kv.Command, s step) ([]kv.Command, bool) {
	if s.onData() {
		return append(cmds, s.data), true
	}
	tx := s.call.tx
	if tx == nil {
		return cmds, true
	}
	if tx.script != nil || tx.refusal != nil || tx.alone || tx.notWide || len(tx.queue) > coordinator.MaxWideCommands {
		return cmds, false
	}
	for i := range tx.queue {
		switch item := &tx.queue[i]; {
		case item.cmd.OnData:
			data, err := c.gate.parse(c.client.DB(), item.cmd, item.args)
			if err != nil || data.Op == kv.OpRestore { // the transaction unpacks it
				return cmds, false
			}
			c.track(data, tx.tracked)
			cmds = append(cmds, data)
		case item.cmd.Publishes():
			message, err := publication(item.args)
			if err != nil {
				return cmds, false
			}
			item.outcome = message
		default:
			return cmds, false
		}
	}
	return cmds, true
}

// runWide executes and answers the first of some steps as a wide batch, and returns how many. With 0,
// none has taken effect. Unless it is full, the batch must take at least so many steps, or it would
// break up a chain.
func (p *pipeline) runWide(steps []step, least int) int {
	c := p.conn
	if !slices.ContainsFunc(steps, step.mayWait) || c.config.ClusterVersion() < version.V4 {
		return 0
	}
	b := wideBatch{costs: costs{families: c.config.families()}}
	b.Commands = withRoom(p.cmds, len(steps))
	for _, s := range steps {
		if !b.add(c, s) {
			break
		}
	}
	p.cmds = b.Commands[:0]
	defer clear(b.Commands)
	if b.cost == 0 || b.steps < least && !b.full {
		return 0
	}
	if !p.awaitReader() {
		return len(steps)
	}
	if c.commitWide(steps[:b.steps], b.WideBatch) {
		return b.steps
	}
	p.notWide = true
	if b.steps == 1 && b.Execs == 1 {
		steps[0].call.tx.notWide = true
	}
	return 0
}

// commitWide sends the batch of some steps. It answers them, unless they must go another way.
func (c *conn) commitWide(steps []step, b coordinator.WideBatch) bool {
	start := c.client.Touch()
	replies, err := c.session.runWide(b)
	if err == coordinator.ErrNotWide {
		return false
	}
	ch := chain{conn: c, steps: steps, ran: len(steps), replies: make([]kv.Reply, len(steps))}
	if err == nil {
		ch.distribute(replies)
		c.invalidate(b.Commands, replies)
		publish(c.config.Broker, outcomesOf(steps))
	}
	ch.answer(err, time.Since(start))
	return true
}

// distribute hands the replies of a wide batch to the steps, and to the commands of their EXECs.
func (ch *chain) distribute(replies []kv.Reply) {
	for i, s := range ch.steps {
		if s.onData() {
			ch.replies[i], replies = replies[0], replies[1:]
		} else if tx := s.call.tx; tx != nil {
			for j := range tx.queue {
				if tx.queue[j].cmd.OnData {
					tx.queue[j].reply, replies = replies[0], replies[1:]
				}
			}
		}
	}
}
