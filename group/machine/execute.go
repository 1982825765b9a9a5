package machine

import (
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// execute runs the batches of one entry in order.
func (m *Machine) execute(tx Tx, batches []Batch, res *Result) {
	m.arena.budget = kv.NewBudget(m.version)
	m.arena.excess = 0
	commands := 0
	for i := range batches {
		commands += len(batches[i].Commands)
	}
	replies, each := make([]BatchReply, len(batches)), make([]kv.Reply, commands)
	for i := range batches {
		n := len(batches[i].Commands)
		replies[i] = m.batch(tx, &batches[i], each[:n:n], res)
		replies[i].Clock = m.clock
		each = each[n:]
	}
	res.Replies = replies
}

// batch judges one batch and runs it if it is fresh. The order of the checks
// matters: a frozen shard answers nothing, not even a duplicate, since its
// table is on the way to the new owner; and a duplicate is answered whatever
// its age, since the record is still there to answer from. A fresh one's replies
// go into the slice given, the others are counted.
func (m *Machine) batch(tx Tx, b *Batch, replies []kv.Reply, res *Result) BatchReply {
	if code := m.accepts(b); code != OK {
		// A refusal is not recorded, since it would answer the retry that could succeed.
		return BatchReply{Code: code, Ask: m.Publish().Ask(b.Shard)}
	}
	if b.Step != nil && b.Step.Kind == txn.Recall {
		return m.recall(tx, b)
	} else if b.Step != nil && !b.Step.Validates() {
		return m.finish(tx, b)
	} else if b.Step != nil && b.Stamp < m.clock-shard.LaneTTL {
		return BatchReply{Code: Expired} // its lane may have expired, and been fenced anew by a late Decide
	}
	table := &m.dedup[b.Shard]
	verdict, rec := table.Check(b.Lane, b.Seq)
	switch verdict {
	case shard.Duplicate:
		res.Retried += len(b.Commands)
		if rec.Last < m.since[b.Shard] { // the record came with the shard
			res.Moved += len(b.Commands)
		}
		return recordedReply(m.remembered(tx, b, rec))
	case shard.Fenced:
		return BatchReply{Code: Fenced}
	}
	if b.Stamp < m.clock-shard.LaneTTL {
		return BatchReply{Code: Expired}
	}
	if b.Step != nil && b.Wide {
		outcome := m.runStep(tx, b, res)
		m.record(tx, b, rec, outcome)
		return BatchReply{Replies: outcome}
	}
	if b.Step != nil {
		reply := m.recordVerdict(tx, b, rec, m.prepareOrCommit(tx, b.Step))
		if txn.Verdict(reply.Replies[0].Int) == txn.OK {
			m.storeReceipts(tx, b.Step) // only now, since a new lane makes rec invalid
		}
		return reply
	}
	executed := false
	if b.Wide {
		executed = m.runWide(tx, b, replies, res)
	} else if !m.meetsLock(b) {
		m.run(tx, b, replies)
		executed = true
	}
	if !executed {
		m.record(tx, b, rec, lockedReplies) // its commands go another way, so no late copy may run
		return BatchReply{Code: Locked}
	}
	m.record(tx, b, rec, replies)
	return BatchReply{Code: OK, Replies: replies}
}

// accepts checks ownership again: what was true when the leader proposed may
// have changed before the entry's place in the log. A batch whose keys lie
// elsewhere would write rows that no reader of their shard finds. The other shards of a
// wide batch are checked after the dedup table, since they may have left after its execution.
func (m *Machine) accepts(b *Batch) Code {
	if int(b.Shard) >= len(m.state.Shards) {
		return Misrouted
	}
	for _, c := range b.Commands {
		if !b.Wide && (m.state.Config.Num > 0 || m.version < version.Families) && !within(c, b.Shard, m.state.Config.Map()) {
			return Misrouted
		}
	}
	if m.barrier != 0 {
		return Throttled
	}
	return codeOf(m.state.Shards[b.Shard].Status)
}

func within(c kv.Command, s shard.ID, keys shard.Map) bool {
	for _, key := range c.Keys() {
		if keys.Of(key) != s {
			return false
		}
	}
	return c.Once == nil || keys.Of(c.Once.Key) == s
}

// run executes the commands of a batch; later ones see the writes of earlier
// ones through the transaction. One that passes the entry's budget ends the batch,
// so that none overtakes it.
func (m *Machine) run(tx Tx, b *Batch, replies []kv.Reply) {
	m.reads = rows{tx, b.Shard, m.state.Shards[b.Shard].Birth, m.generations(b.Shard), m.reads.row, m.offset}
	env := kv.Env{Version: m.version, Now: m.clock, Writes: m.arena.write[:], Budget: &m.arena.budget}
	for i, c := range b.Commands {
		if reply, refused := m.refusal(b.Shard, &c); refused {
			replies[i] = reply
			continue
		}
		if c.Op == kv.OpSetRole {
			replies[i] = m.changeRole(tx, b.Shard, c)
			m.reads.gens = m.generations(b.Shard)
			continue
		}
		if m.closed(b.Shard) {
			env.Now = closedClock
		} else {
			env.Now = m.clock
		}
		if c.Op.IsFlush() && m.version >= version.DatabaseTables {
			replies[i] = m.executeFlush(tx, b.Shard, c)
			m.reads.gens = m.generations(b.Shard)
			continue
		}
		m.noteCommand(&c)
		var reply kv.Reply
		var writes []kv.Write
		if c.Op.IsFeed() {
			reply, writes = m.deliver(tx, b.Shard, env, c)
		} else {
			reply, writes = env.Exec(&m.reads, c)
		}
		if replies[i] = reply; reply.Code() == kv.Deferred {
			for later := i + 1; later < len(replies); later++ {
				replies[later] = kv.SkippedReply
			}
			break
		}
		for _, w := range writes {
			m.emitEvents(tx, b.Shard, &w, m.clock)
			m.write(tx, b.Shard, w, 0)
		}
	}
	m.reads.r = nil
}
