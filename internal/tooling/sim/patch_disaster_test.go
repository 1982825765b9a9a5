package sim

import "testing"

func TestPatchRepair(t *testing.T) {
	const group, ctrler = "migrate/repair.go", "ctrler/placement/repair.go"
	const wrong = "OWNER|LIN|NOLOSS|TTL"
	t.Setenv("SHARDKV_SIM_SEEDS", "2000") // some are rare, and a run ends at its first violation
	killPatches(t, "TestDisasters", []patch{
		{"a stale survivor", group, " && o.Changed[i] <= s.Config.Num", "", wrong},
		{"a survivor that missed the freeze", group, "s.Shards[i].Status = BePulling", "", wrong},
		{"a survivor resumes its moves", group, "if !s.Settled() {", "if false {", "QUIESCE|COPY|" + wrong},
		{"a partial copy is kept", group, "case h.Status.complete():", "case h.Status != Absent:", "PARTIAL"},
		{"a frozen copy is ignored", group, "if h.Status.complete() {", "if h.Status.Serves() {", wrong},
		{"an older copy wins", ctrler, "c.Owned > best[c.Shard].Owned", "best[c.Shard].Owned == 0", wrong},
		{"a repair without a pause", ctrler, " || inv.PausedAt < s.newest.Num", "", wrong},
		{"a silent donor is ignored", ctrler, "needed[p.donor]++", "_ = p", wrong},
		{"a paused group moves shards", "group/machine/step.go", "kind.pausable() && ", "false && ", wrong},
	})
}

func TestPatchCancel(t *testing.T) {
	const file, wrong = "ctrler/placement/cancel.go", "OWNER|LIN|NOLOSS|TTL|QUIESCE"
	t.Setenv("SHARDKV_SIM_SEEDS", "2000")
	killPatches(t, "TestCancel", []patch{
		{"a frozen shard is taken back", file, "c.Frozen && !answered[c.Peer]", "false", wrong},
		{"a silent donor's shard starts empty", file, "held.Owners[i] = from[0]", "", wrong},
		{"one of two silent groups is guessed", file, "held.Owners[i]]; {", "held.Owners[i]][:min(1, len(sources[held.Owners[i]]))]; {", wrong},
		{"a cancellation without a pause", file, "inv.HeldAt < s.newest.Num", "false", wrong},
		{"a failed cancellation holds for ever", "migrate/repair.go", "o.Num <= s.Repair.HeldAt", "true", "QUIESCE"},
	})
}
