package sim

import "testing"

func TestPatchMoves(t *testing.T) {
	const advance, pending, steps = "migrate/advance.go", "migrate/pending.go", "migrate/steps.go"
	const view, execute = "group/machine/view.go", "group/machine/execute.go"
	const unsettled, tooEarly = "!s.Shards[i].Status.Settled()", "\tcase have < num:"
	killPatches(t, "TestSeeds", []patch{
		{"take a config while shards move", advance, unsettled, "false", "OWNER"},
		{also, pending, "if settled {", "if true {", ""},
		{"take a config while gcing", advance, unsettled, unsettled + " && s.Shards[i].Status != GCing", "QUIESCE"},
		{also, pending, "if settled {", "if true {", ""},
		{"skip configs", advance, "next.Num > s.Config.Num+1", "false", "CONFSEQ"},
		{also, thisFolder + "/drive_test.go", "num := task.Num;", "num := last;", ""},
		{"nobody is a donor", advance, "if from == 0 {", "if false {", "QUIESCE"},
		{"serve while pulling", view, "return Moving", "return OK", "LIN"},
		{"serve while bepulling", view, "case status.Serves():", "case status.Serves(), status == migrate.BePulling:", "COPY"},
		{"ownership not checked at apply", execute, "return codeOf(m.state.Shards[b.Shard].Status)", "return OK", "LIN"},
		{"pull from any state", steps, tooEarly, "case h.Status != Absent: return Done\n" + tooEarly, "COPY"},
		{"pull at any config", steps, tooEarly, "case h.Status == BePulling: return Done\n" + tooEarly, "COPY"},
		{"no Drop", steps, "*h = Shard{}", "", "QUIESCE"},
	})

	// A new group takes the configs of its gid's earlier epoch for its own.
	const ownEpoch, base = " && c.Groups[s.GID].Epoch == s.Epoch", "base := c.state.Groups()[gid].Base"
	const ctrler, wrong = thisFolder + "/ctrler_test.go", "OWNER|LIN|NOLOSS|COPY|QUIESCE"
	killPatches(t, "TestRebornGroup", []patch{
		{"new group starts at newest minus one", advance, ownEpoch, "", wrong},
		{also, ctrler, base, base + "; base -= min(base, 1)", ""},
		{"new group starts at 0", advance, ownEpoch, "", wrong},
		{also, ctrler, base, "var base uint64", ""},
	})
}

func TestPatchDedupAndClocks(t *testing.T) {
	const execute, lanes = "group/machine/execute.go", "group/machine/lanes.go"
	const moves, step, expire = "group/machine/moves.go", "group/machine/step.go", "group/machine/expire.go"
	const refuse, decode = "return BatchReply{Code: code, Ask:", "val, _ := kv.ReadValue(row.Value)"
	const record = "if code != Misrouted { _, old := m.dedup[b.Shard].Check(b.Lane, b.Seq); m.record(tx, b, old, nil) }; "
	const tick = "left, budget := MaxHintsPerTick, cleanupRows"
	killPatches(t, "TestSeeds", []patch{
		{"no dedup", execute, "switch verdict {", "switch verdict = shard.Fresh; verdict {", "LIN"},
		{"a duplicate executed again", execute, "switch verdict {", "if verdict == shard.Duplicate { verdict = shard.Fresh }; switch verdict {", "ONCE"},
		{"refusals recorded", execute, refuse, record + refuse, "COPY"},
		{"dedup not migrated", lanes, "range c.Lanes {", "range c.Lanes[:0] {", "COPY"},
		{"expiry not carried with the shard", moves, decode, decode + "; val.ExpireAt = 0; row.Value = kv.Value{Data: val.Data}.Append(nil)", "COPY"},
		{"clock goes back", step, "if stamp > m.clock {", "if stamp != m.clock {", "CLOCK"},
		{also, moves, "m.advance(tx, c.Clock)", "", ""},
		{"no Tick", expire, tick, "return 0, 0, false; " + tick, "TTL"},
	})
}

// Seeds seldom or never meet these mutants. The verdict is the name of the trace that was written for each.
func TestPatchTraces(t *testing.T) {
	const steps, execute, lanes = "migrate/steps.go", "group/machine/execute.go", "group/machine/lanes.go"
	const moves, expire = "group/machine/moves.go", "group/machine/expire.go"
	const age, serves = "max(old.Last, m.clock, b.Stamp)", "return m.state.Shards[s].Status.Serves()"
	const late, older, drop = "\tcase from.Num < at.Num:", "\tcase epoch < s.Epoch:", ": *h = Shard{}; return Done\n"
	const pulling, leaving = "if h.Status != Pulling {", "switch out := s.leaving(id, num); {"
	const served = "case s.Config.Num < num:\n\t\treturn Early\n\tcase s.Config.Num > num || h.Status == Serving:"
	killPatches(t, "TestTraces", []patch{
		{"an old seq accepted", execute, "switch verdict {", "if verdict == shard.Fenced { verdict = shard.Fresh }; switch verdict {", "an overtaken batch"},
		{"no horizon", execute, "if b.Stamp < m.clock-shard.LaneTTL {", "if false {", "a retry after its record"},
		{"dedup age = clock only", lanes, age, "m.clock", "a stamp ahead of the clock"},
		{"dedup age not a maximum", lanes, age, "b.Stamp", "a falling stamp"},
		{"lanes expire while frozen", lanes, "!h.Status.Serves() || h.Birth != l.birth", "false && h.Birth != l.birth", "a frozen lane"},
		{"keys expire while frozen", expire, serves, serves + " || m.state.Shards[s].Status == migrate.BePulling", "a frozen key"},
		{also, expire, `"shardkv/internal/txn"`, `"shardkv/internal/txn"; "shardkv/migrate"`, ""},
		{"an index entry trusted unread", expire, "case kv.Expired(val, m.clock):", "case true:", "a stale hint"},
		{"an offset takes log time back", "group/machine/offset.go", "m.offset = to", "m.offset = to; m.clock -= to.Millis", "clocks that are set back"},
		{"absolute times not converted", execute, "m.reads.row, m.offset}", "m.reads.row, m.offset}; m.reads.offset.Millis = 0", "clocks that are set back"},
		{"clock not carried with the shard", moves, "m.advance(tx, c.Clock)", "", "an expired key that moves"},
		{"chunk without its config number", steps, late, "case at.Phase == from.Phase && at.After == from.After:\n" + late, "a chunk of an earlier move"},
		{"chunk without config and cursor", steps, late, "case true:\n" + late, "a chunk out of order"},
		{"chunk without state and cursor", steps, pulling, "if h.Status != Absent && h.Status != BePulling { return Done }; " + pulling, "a chunk after the move"},
		{"Drop without config number", steps, older, "case h.Status == BePulling" + drop + older, "a late Drop"},
		{"Drop without state", steps, older, "case s.Config.Num == num" + drop + older, "a Drop at the new owner"},
		{"a newer epoch refuses an old Drop", steps, older, "case false:", "a Drop for an earlier epoch"},
		{"Freeze without config number and state", steps, leaving, leaving + " case s.Shards[id].Status.Serves():", "a late Freeze"},
		{"gcing done without config number", steps, served, "case h.Status == GCing:\n" + served, "a late Served"},
	})
}

func TestPatchLiveMoves(t *testing.T) {
	const rules, journal, live = "migrate/journal.go", "group/machine/journal.go", "group/machine/live.go"
	killPatches(t, "TestSeeds", []patch{
		{"a lost delete", journal, "t.record(row, 0)", "", "COPY"},
		{"a change during the copy", live, "c.From.Covers(kind.phase, place)", "c.From.Phase == migrate.CatchUp", "COPY"},
		{"a freeze with a backlog", rules, "!h.Journal.CaughtUp(at.Cursor)", "false", "PAUSE"},
		{"a last chunk before the freeze", live, "!c.Live && c.Backlog == 0", "c.Backlog == 0", "OWNER"},
		{"a restart keeps the old rows", rules, "h.Birth += restartStep", "", "COPY"},
		{"a lagging replica answers", live, "behind := c.Offset > j.End", "behind := false", "COPY"},
		{"an unbounded journal", journal, "j.Size > j.Limit", "false", "SPACE"},
	})
}
