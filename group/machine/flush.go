package machine

import (
	"slices"

	"shardkv/group/databases"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// These are part of the log's format.
const (
	// flushRows is how many rows a flush deletes itself, so that a small one leaves no work.
	flushRows = 32
	// flushWait is how long, in ms, a flush that has met a lock keeps new ones away. Otherwise
	// it would never get between the transactions of a busy queue.
	flushWait = 250
	// flushWaitV4 takes its place from cluster version 4 on. Beside large transactions a flush
	// needs longer to come again.
	flushWaitV4 = 1000
)

// executeFlush returns the reply to a kv.FlushCommand, which may be guarded.
func (m *Machine) executeFlush(tx Tx, s shard.ID, c kv.Command) kv.Reply {
	flushes, all := &m.table(s).Flushes, c.Op == kv.OpFlushAll
	seen, guarded := c.FlushGuard()
	answer := int64(kv.FlushOvertaken)
	if !guarded || !flushes.Since(seen, c.DB, all) {
		dbs := kv.DBSetOf(c.DB)
		if all {
			dbs = kv.FirstDatabases(kv.DatabasesAt(m.version))
		}
		answer = m.flush(tx, s, dbs)
	}
	if answer == kv.FlushDone && m.version >= version.GuardedFlushes {
		flushes.Add(c.DB, all)
		m.tableChanged(s)
	}
	if !guarded {
		return kv.IntReply(answer)
	}
	return kv.ArrayOf(kv.IntReply(answer), kv.IntReply(int64(flushes.Count)))
}

// flush empties databases of a shard, all or none, and returns kv.FlushDone or why not.
// Each goes on in a free prefix, and Ticks delete the rows of its former one. Watch rows can stay,
// since EXEC also checks that a key still exists. Of kv.FunctionDB it deletes the idempotency records.
func (m *Machine) flush(tx Tx, s shard.ID, dbs kv.DBSet) int64 {
	t := m.table(s)
	if m.awaitLocks(s, t, dbs) {
		return m.lockedAnswer(s, dbs)
	}
	if dbs.Has(kv.FunctionDB) && m.version >= version.ReplacedRecords && !m.dropRecords(tx, s) {
		return kv.FlushBehind
	}
	var used []uint8
	for db := range t.Used().All() {
		if !dbs.Has(db) || !hasRows(tx, appendKeyPrefix(nil, s, m.state.Shards[s].Birth, t.Generations.Prefix(db))) {
			continue
		}
		if _, ok := t.FreePrefix(db); !ok {
			m.purgeFlushed(tx, s, t, cleanupRows/16)
			m.tableChanged(s)
			return kv.FlushBehind
		}
		used = append(used, db)
	}
	budget, flushed, sweep := flushRows, len(t.Flushed), t.Sweep
	live, stale := t.LiveHints, t.StaleHints
	t.Sweep = nil
	for _, db := range used {
		t.AddKeys(db, -t.Keys(db))
		t.EmptyCache(db)
		m.cacheWrites.reset()
		old := databases.Flushed{Prefix: t.Generations.Prefix(db)}
		if !m.purge(tx, s, t, &old, &budget) {
			free, _ := t.FreePrefix(db)
			t.Generations = t.Generations.With(free)
			t.Flushed, m.held = append(t.Flushed, old), nil
		}
		m.recordFlush(tx, s, db)
		m.emitFlush(s, db)
		m.history.AddShard(s)
		m.view = nil
	}
	if len(t.Sweep) > 0 && len(t.Flushed) == flushed {
		// A few hints are not worth a search among those of all databases. They go when they are due.
		m.sweepHints(tx, s, t, 2*flushRows*m.sweptHintRows())
		t.Sweep = nil
		t.LiveHints, t.StaleHints = live, stale
	}
	if len(t.Sweep) == 0 {
		t.Sweep = sweep
	}
	if waiting := t.Waiting.Without(dbs); len(used) > 0 || waiting != t.Waiting {
		t.Waiting = waiting
		m.tableChanged(s)
		m.hintTable(tx, s)
	}
	return kv.FlushDone
}

// dropRecords deletes the next idempotency records of a shard, and says whether none is left.
func (m *Machine) dropRecords(tx Tx, s shard.ID) (done bool) {
	prefix := appendKeyPrefix(nil, s, m.state.Shards[s].Birth, databases.Prefix{DB: kv.FunctionDB})
	var names [][]byte
	budget := cleanupRows
	tx.Scan(prefix, prefix, func(row, value []byte) bool {
		if name := row[len(prefix)+hashLen:]; kv.IsRecord(kv.FunctionDB, name) {
			names = append(names, slices.Clone(name))
			budget -= 1 + len(value)>>10
		}
		return budget > 0
	})
	for _, name := range names {
		m.write(tx, s, kv.Write{DB: kv.FunctionDB, Key: name, Delete: true}, 0)
	}
	return budget > 0
}

// awaitLocks says whether intents lock keys in some databases of a shard, and keeps new ones
// away. Before cluster version 4 it does so only if they will end soon.
func (m *Machine) awaitLocks(s shard.ID, t *databases.Table, dbs kv.DBSet) bool {
	intents := m.intentsIn(s, dbs)
	lasting := func(rec *txn.Record) bool { return isPart(rec) || m.clock-rec.Time >= txn.StuckAfter }
	switch {
	case len(intents) == 0:
	case m.version >= version.FlushPriority:
		m.holdBackLocks(s, t, dbs, flushWaitV4)
	case !slices.ContainsFunc(intents, lasting):
		m.holdBackLocks(s, t, dbs, flushWait)
	}
	return len(intents) > 0
}

func (m *Machine) holdBackLocks(s shard.ID, t *databases.Table, dbs kv.DBSet, ms int64) {
	if m.clock >= t.WaitUntil {
		t.Waiting = kv.DBSet{}
	}
	t.Waiting, t.WaitUntil = t.Waiting.Union(dbs), m.clock+ms
	m.tableChanged(s)
}

// lockedAnswer returns the reply to a flush that has met a lock. A transaction in parts may be at
// work in another shard, so its records are counted in the whole group.
func (m *Machine) lockedAnswer(s shard.ID, dbs kv.DBSet) int64 {
	large := map[txn.ID]bool{}
	for _, rec := range m.intentsIn(s, dbs) {
		if isPart(rec) {
			large[rec.ID] = true
		}
	}
	if m.version < version.FlushPriority || len(large) == 0 {
		return kv.FlushLocked
	}
	records := slices.DeleteFunc(m.txns.All(), func(rec *txn.Record) bool { return !large[rec.ID] })
	return kv.FlushParts + int64(len(records))
}

// intentsIn returns the intents that lock keys in some databases of a shard.
func (m *Machine) intentsIn(s shard.ID, dbs kv.DBSet) []*txn.Record {
	return slices.DeleteFunc(m.txns.OfShard(s), func(rec *txn.Record) bool { return !usesAny(rec.Ops, dbs) })
}

func isPart(rec *txn.Record) bool { return rec.Part > 0 }

func usesAny(ops []txn.Op, dbs kv.DBSet) bool {
	return slices.ContainsFunc(ops, func(op txn.Op) bool { return dbs.Has(op.Key.DB) })
}

// yieldsToFlush says whether a step would take its first locks where a flush is waiting.
func (m *Machine) yieldsToFlush(step *txn.Step) bool {
	return slices.ContainsFunc(step.Shards(), func(s shard.ID) bool { return m.yieldsToFlushIn(s, step) })
}

func (m *Machine) yieldsToFlushIn(s shard.ID, step *txn.Step) bool {
	t := m.tables[s]
	if t == nil || m.clock >= t.WaitUntil || step.Kind != txn.Prepare || step.Part > 1 || !usesAny(step.Ops, t.Waiting) {
		return false
	}
	// Small transactions go on while the flush waits for a large one anyway.
	return m.version < version.FlushPriority || step.Part == 1 || !slices.ContainsFunc(m.intentsIn(s, t.Waiting), isPart)
}

// continueTable does a Tick's share of the work of a table, and returns what is left of a budget of rows.
func (m *Machine) continueTable(tx Tx, s shard.ID, budget int) int {
	t := m.tables[s]
	budget = m.purgeFlushed(tx, s, t, m.countMore(tx, s, t, budget))
	if budget > 0 && len(t.Sweep) > 0 {
		budget = m.sweepHints(tx, s, t, budget)
	}
	m.tableChanged(s)
	m.hintTable(tx, s)
	m.sweepIfStale(tx, s)
	return budget
}

// purgeFlushed begins with the newest flush, so that a large one does not use up the prefixes of later ones.
func (m *Machine) purgeFlushed(tx Tx, s shard.ID, t *databases.Table, budget int) int {
	for n := len(t.Flushed); n > 0 && budget > 0 && m.purge(tx, s, t, &t.Flushed[n-1], &budget); n-- {
		t.Flushed = t.Flushed[:n-1]
	}
	return budget
}

// purge deletes the next keys of a prefix with their elements, and says whether none is left.
func (m *Machine) purge(tx Tx, s shard.ID, t *databases.Table, f *databases.Flushed, budget *int) (done bool) {
	prefix := appendKeyPrefix(nil, s, m.state.Shards[s].Birth, f.Prefix)
	var keys []sizedRow
	var values []kv.Value
	done = true
	tx.Scan(prefix, appendHash(slices.Clone(prefix), f.From), func(row, value []byte) bool {
		if *budget <= 0 {
			f.From, done = placeHash(row[len(prefix):]), false
			return false
		}
		v, ok := readValue(tx, row, value)
		if *budget -= 1 + len(value)>>10 + 2*int(min(v.Len, inlineLen)); m.nextVisit(v) != 0 {
			t.BeginSweep()
		}
		keys = append(keys, sizedRow{slices.Clone(row), int64(len(value))})
		values = append(values, kv.Value{Type: v.Type, ID: v.ID, Len: v.Len, Bytes: v.Bytes, Packed: slices.Clone(v.Packed)})
		return ok
	})
	for i, key := range keys {
		row := key.row
		deleteSized(tx, row, key.valueLen)
		if m.dropElements(tx, row, values[i]); values[i].Type == kv.Stream && m.signal != nil {
			m.signal(row[len(prefix)+hashLen:])
		}
	}
	return done
}

// adoptTable follows the last chunk of a shard. During a live move its keys get hints here, which
// stay if the donor then deletes the keys.
func (m *Machine) adoptTable(tx Tx, c Chunk) {
	if t := m.tables[c.Shard]; t != nil && t.HadHints && c.Next.Journal != 0 {
		t.BeginSweep()
		m.tableChanged(c.Shard)
		m.hintTable(tx, c.Shard)
	}
}
