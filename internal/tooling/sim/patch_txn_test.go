package sim

import "testing"

func TestPatchTransactions(t *testing.T) {
	const step, rows, query = "group/machine/txn_step.go", "group/machine/txn_rows.go", "group/machine/txn_query.go"
	const execute, commit, resolve = "group/machine/execute.go", "internal/txn/commit.go", "internal/txn/resolve.go"
	const wrong = "SERIAL|SNAPSHOT|READ|CUT|WATCH|OUTCOME"
	t.Setenv("SHARDKV_SIM_SEEDS", "3000") // a run ends at its first violation
	killPatchesIn(t, "./txnsim", "TestSeeds", []patch{
		{"reads are not validated", step, "if !op.Holds(state) {", "if !op.Holds(state) && false {", wrong},
		{"a write ignores shared locks", step, "op.Exclusive() || expired", "expired", wrong},
		{"an abort does not fence the commit", step, "seen == shard.Fresh", "seen == shard.Fresh && false", wrong},
		{"a commit writes to a frozen shard", step, "elsewhere(s) || ", "", wrong},
		{"a late step runs again", execute, "m.recordVerdict(tx, b, rec, m.prepareOrCommit(tx, b.Step))", "verdictReply(m.prepareOrCommit(tx, b.Step))", wrong},
		{"a plain write ignores locks", execute, "m.meetsLock(b)", "false", wrong},
		{"a locked batch runs late", execute, "m.record(tx, b, rec, lockedReplies)", "", "OUTCOME"},
		{"a locked key expires for readers", query, "return locks.Blocks(key, expired)", "return locks.Blocks(key, expired && false)", "READ"},
		{"a Tick deletes a locked key", "group/machine/expire.go", "m.lockedRow(data)", "false", wrong},
		{"a Tick spins on a locked key", rows, "lockedRecheck = 1000", "lockedRecheck = 0", "SPIN"},
		{"locks stay behind in a move", "group/machine/moves.go", "m.adoptTransactions(tx, c.Shard)", "", "REPLICA|" + wrong},
		{"a write keeps the watch", rows, "if !m.watched[s] {\n\t\treturn", "if true {\nreturn", wrong},
		{"unlogged reads miss writes", rows, "m.history.Add(placeHash(place))", "", "SNAPSHOT"},
		{"a decision is dropped early", resolve, "id, intents); err != nil", "id, intents); false", wrong},
		{"a commit in doubt is rolled back", resolve, "decide(c, id, home, ", "resolve(c, Rollback, id, ", wrong},
		{"a follower's value is trusted", commit, "if !k.local {", "if true {", "SNAPSHOT"},
		{"a fence names another commit", commit, "Kind: Decide, ID: commit.ID,", "Kind: Decide, ID: ID{},", "OUTCOME"},
		{"a query reads through any intent", "internal/txn/query.go", " && q.Committed(rec.ID)", "", wrong},
		{"a Prepare is not in the History", "group/machine/txn_intents.go", "m.history.Add(hash48(w.Key))", "", "SNAPSHOT"},
		{"an intent keeps a watch", query, "state = txn.State{}", "state.Exists, state.Value = false, kv.Value{}", wrong},
		{"an Apply ignores the reserved ID", "group/machine/write.go", "if reserved != 0 {", "if false {", "FORESEEN"},
		{"all parts have one place in their lane", "internal/txn/step.go", "s.ID.Seq<<16 | uint64(s.Part)", "s.ID.Seq<<16 | 1", wrong},
		{"each slice replaces its collection", "internal/txn/parts.go", "max(w.Value.ID, 1)", "w.Value.ID", wrong},
		{"a copy commits after a failed scan", commit, "if a.err != nil {\n", "if false {\n", wrong},
		{"an Apply drops the decision", step, "rec.Kind == txn.Commit && resolves", "rec.Kind == txn.Commit && resolves && false", wrong},
		{"a backup misses applied slices", "group/machine/txn_committed.go", "w.Value.ID = old.ID", "w.Value.ID = max(old.ID, 1<<40)", "CUT"},
		{"a participant gives up alone", resolve, "decide(c, rec.ID, rec.Home, ", "resolve(c, Rollback, rec.ID, ", wrong},
	})
}

func TestPatchLongTransactions(t *testing.T) {
	const table = "internal/txn/reservations.go"
	t.Setenv("SHARDKV_SIM_SEEDS", "100")
	killPatchesIn(t, "./txnsim", "TestLongTransactionsFinish", []patch{
		{"a renewal does not prolong the lease", table, "by.until = max(by.until, now+int64(q.Lease))", "", "STARVED"},
		{"waiters see no progress", table, "by.renewal = t.renewals", "", "TIMEOUT"},
		{"time runs on under a hold", "group/machine/txn_step.go", "m.txns.TimeFor(op.Key, step.Owner, m.clock)", "m.clock", "STARVED"},
		{"recovery takes holds away", "internal/txn/lease.go", "a.keepHolds(now)", "", "STARVED"},
	})
	killPatchesIn(t, "./txnsim", "TestStalledTransactionFreesItsKeys", []patch{
		{"a renewed lease never ends", table, "if now < by.until {", "if now < by.until || by.renewal != 0 { return 1 }; if false {", "STUCK|TIMEOUT"},
	})
}

func TestPatchLinkedParts(t *testing.T) {
	killPatchesIn(t, "./txnsim", "TestLossOfDataTearsNoKey", []patch{
		{"a shard cannot tell that it lacks a part", "internal/txn/parts.go", "part.Link = Continued", "part.Link = Unlinked", "tears"},
	})
	// Recovery applies the rest of linked parts, so no client of the simulator notices this one.
	killPatchesIn(t, "../../../group/machine", "TestVersion8IsUnchanged", []patch{
		{"an Apply hides further parts", "group/machine/txn_parts.go", "return verdictReply(txn.Busy)", "return verdictReply(txn.OK)", "--- FAIL"},
	})
}

func TestPatchReaders(t *testing.T) {
	const table, history = "internal/txn/reservations.go", "internal/txn/history.go"
	t.Setenv("SHARDKV_SIM_SEEDS", "500")
	killPatchesIn(t, "./txnsim", "TestReadersBesideMoves", []patch{
		{"a shard comes back unnoticed", history, "h.Add(uint64(s) | wholeShard)", "", "SNAPSHOT"},
		{"only the first key's shard is validated", history, "ops[i].Shard(m)", "ops[0].Shard(m)", "SNAPSHOT"},
		{"any shard invalidates a read", history, "shardOf(i)); changed {", "shardOf(i)); changed || true {", "CONFLICT"},
		{"a shard invalidates reads when it is to leave", "group/machine/moves.go", " && status != migrate.Leaving", "", "CONFLICT"},
	})
	killPatchesIn(t, "./txnsim", "TestReservationsEndBesideMoves", []patch{
		{"a Release follows its shard", "internal/txn/lease.go", "queries[i].Group = at.gid", "", "STUCK"},
	})
	killPatchesIn(t, "./txnsim", "TestReadersShareReservations", []patch{
		{"readers queue behind each other", table, "shared: q.shares()", "shared: false", "WAIT"},
		{"a reader's locks are refused", table, "!op.Exclusive()", "false", "WAIT"},
		{"a reader preempts readers", table, " && !(r.shared && other.shared)", "", "WAIT"},
		{"writers share too", table, "shared: q.shares()", "shared: true", "CONFLICT"},
		{"a writer passes readers", table, "!op.Exclusive()", "true", "CONFLICT"},
		{"only one reader follows a writer", table, "range front(queue)[served:]", "range front(queue)[served:max(served, 1)]", "WAIT|STUCK"},
	})
}

func TestPatchFlushes(t *testing.T) {
	const flush, count = "group/machine/flush.go", "group/machine/count.go"
	const wrong = "SERIAL|SNAPSHOT|READ|CUT|WATCH|WALK|COUNT"
	t.Setenv("SHARDKV_SIM_SEEDS", "3000")
	killPatchesIn(t, "./txnsim", "TestFlushes", []patch{
		{"a flush ignores locks", flush, "return len(intents) > 0", "return false", wrong},
		{"a flush keeps the elements", flush, "m.dropElements(tx, row, values[i]); ", "", "LEAK"},
		{"a late flush is executed", flush, "!flushes.Since(seen, c.DB, all)", "seen >= 0", "OUTCOME"},
		{"a write above the watermark counts", count, "t.Counts(db, placeHash(place))", "len(place) > 0 && t.CountUntil != 0", "COUNT"},
	})
}

func TestPatchWideBatches(t *testing.T) {
	const wide, execute = "group/machine/wide.go", "group/machine/execute.go"
	const wrong = "SERIAL|SNAPSHOT|READ|CUT|WATCH|OUTCOME"
	t.Setenv("SHARDKV_SIM_SEEDS", "3000")
	killPatchesIn(t, "./txnsim", "TestWideBatches", []patch{
		{"only the first shard must be served", wide, "!st.m.state.Shards[s].Status.Serves()", "false", wrong},
		{"all writes go to the first shard", wide, "s := m.shardOf(w.Key)", "s := m.shardOf(st.writes[0].Key)", wrong},
		{"a command misses an earlier write", wide, "overlay.Apply(writes[j : j+1])", "", wrong},
		{"locks are ignored", wide, "if m.txns.Empty() {", "if true {", wrong},
		{"a refusal is not recorded", execute, "m.record(tx, b, rec, lockedReplies)", "if !b.Wide { m.record(tx, b, rec, lockedReplies) }", "OUTCOME"},
		{"an execution is not recorded", execute, "m.record(tx, b, rec, replies)", "if !b.Wide { m.record(tx, b, rec, replies) }", wrong},
		{"a retry is refused since a shard has left", execute, "for _, c := range b.Commands {",
			"for _, c := range b.Commands { if b.Wide && !m.state.Shards[m.shardOf(c.Args[0])].Status.Serves() { return Locked }", "OUTCOME"},
	})
	killPatchesIn(t, "./txnsim", "TestWideBatchLimits", []patch{
		{"the budget cuts a batch", wide, "reply.Code() == kv.Deferred || ", "", wrong},
		{"replies exceed the dedup row", wide, "replyBytes > limit", "limit < 0", "OUTCOME"},
		{"a refusal keeps the first writes", wide, "st.writes = append(st.writes, writes...)",
			"for _, w := range writes { m.write(st.rows.r.(Tx), m.shardOf(w.Key), w, 0) }; writes = nil", wrong},
	})
}

func TestPatchSpanningBatches(t *testing.T) {
	const intents, commands, wide = "group/machine/txn_intents.go", "group/machine/txn_commands.go", "group/machine/wide.go"
	const wrong = "SERIAL|SNAPSHOT|READ|CUT|WATCH|OUTCOME|REPLICA|STUCK|LEAK|IDS"
	t.Setenv("SHARDKV_SIM_SEEDS", "600")
	killPatchesIn(t, "./txnsim", "TestSpanningBatches", []patch{
		{"a config leaves intents wide", "group/machine/step.go", "kind == Configs || ", "", wrong},
		{"a barrier leaves intents wide", "group/machine/step.go", " || kind == Barrier", "", "CUT"},
		{"a leaving shard joins a wide intent", intents, "slices.ContainsFunc(s.Covered, leaving)", "slices.ContainsFunc(s.Covered[:0], leaving)", wrong},
		{"IDs are reserved in one shard", intents, "id := m.shardOf(w.Key)", "id := s.Shard", "IDS|CUT"},
		{"a split intent counts as applied", "internal/txn/resolve.go", "again = append(again, stepsTo(steps[i].Covered)...)", "", wrong},
		{"only its own shard finds a wide intent", "internal/txn/table.go", "rec.ID == id && rec.Covers(s)", "rec.ID == id && false", wrong},
		{"a write passes a shared lock", wide, "writable = false", "", wrong},
		{"a read passes the lock of an expired key", wide, "key, m.clock)", "key, 1)", wrong},
		{"a step ignores its watches", commands, "m.validate(tx, b.Step)", "txn.OK", wrong},
		{"a watched key is not locked", commands, "range b.Step.Ops", "range b.Step.Ops[:0]", "WATCH"},
		{"an intent keeps only a key's last write", commands, "len(ops) < len(keys)", "false", wrong},
		{"a repeated step runs its commands again", "group/machine/execute.go", "m.record(tx, b, rec, outcome)", "", wrong},
		{"a shard is in two steps", "internal/txn/shared_commit.go", "s.outcome = ErrConflict", "", "runtime error|" + wrong},
	})
}

func TestPatchReceipts(t *testing.T) {
	const receipts, wrong = "group/machine/txn_receipts.go", "RECEIPT|OUTCOME"
	t.Setenv("SHARDKV_SIM_SEEDS", "3000")
	killPatchesIn(t, "./txnsim", "TestForwardedBodies", []patch{
		{"a commit ignores the fence", receipts, "return seen != shard.Fresh", "return seen != shard.Fresh && false", wrong},
		{"a recall does not fence", receipts, "m.recordVerdict(tx, b, lane, txn.Conflict)", "verdictReply(txn.Conflict)", wrong},
		{"a commit stores no reply", receipts, "kv.BulkReply(r.Reply)", "kv.BulkReply(nil)", wrong},
		{"a dropped reply stays", "internal/txn/receipt.go", "place.Seq++", "", wrong},
		{"the receipt's key displaces the others", "internal/txn/receipt.go", "return append(keys, k)", "return []*key{k}", "SERIAL|SNAPSHOT|READ|CUT|" + wrong},
		{"a commit drops the receipt of an unused group", "internal/txn/receipt.go", "return append(keys, k)", "a.receipts = nil", wrong},
		{"a confined body writes anywhere", "internal/txn/receipt.go", "tx.err = ErrConfined", "", wrong},
	})
}
