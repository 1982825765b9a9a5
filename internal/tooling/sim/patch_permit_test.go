package sim

import "testing"

func TestPatchPermits(t *testing.T) {
	const table, rules = "ctrler/permit/permit.go", "ctrler/permit/decide.go"
	killPatchesIn(t, "shardkv/ctrler/permit", "TestSeeds", []patch{
		{"an overtaken table is stored", table, "next.Num == t.Num+1", "next.Num >= t.Num", "MAJORITY"},
		{"a table misses a move", table, " && next.Layout == layout", "", "MAJORITY"},
		{"a permit never expires", table, "max(p.Granted+Lifetime-now, 0)", "1", "KEPT"},
		{"a holder counts until it stops", rules, "case others.holds(voter.Node):", "case false:", "MAJORITY"},
		{"a voter counts while it catches up", rules, "case voter.Health == Unsure:", "case false:", "MAJORITY"},
		{"a voter may stop while it catches up", rules, "matters := health != Down", "matters := health == Working", "MAJORITY"},
		{"a permit ends before the restart", rules, "process.ID != p.Process", "true", "EARLY"},
		{"a permit ends before the vote", rules, " && v.votes(p.Node)", "", "EARLY"},
		{"a healed link counts as a restart", rules, "process.Uptime < v.Now-p.Granted", "true", "MAJORITY"},
		{"an incoming holder is forgotten", rules, "if others.holds(incoming) {", "if false {", "MAJORITY"},
		{"an incoming voter may always stop", rules, "slices.Contains(g.Incoming, node)", "false", "MAJORITY"},
		{"a node that is down must wait", rules, "matters := health != Down", "matters := true || health != Down", "REPAIR"},
		{"a group without a majority objects", rules, "!matters || !g.HasMajority()", "!matters", "REPAIR"},
	})
}
