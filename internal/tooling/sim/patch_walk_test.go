package sim

import "testing"

func TestPatchWalks(t *testing.T) {
	const commit, patterns = "internal/txn/commit.go", "group/machine/txn_patterns.go"
	const wrong = "SERIAL|SNAPSHOT|READ|CUT"
	t.Setenv("SHARDKV_SIM_SEEDS", "400")
	killPatchesIn(t, "./txnsim", "TestWalks", []patch{
		{"a write passes a pattern", "internal/txn/table.go", "more && t.patterns > 0", "false", wrong},
		{"lost holds are confirmed", patterns, "!v.txns.HasPatterns(s, q.Ops, q.Owner)", "false", wrong},
	})
	killPatchesIn(t, "./txnsim", "TestWalksBesideExpiry", []patch{
		{"holds overlap", "internal/txn/pattern.go", "meets = patterns(wanted).overlap", "continue", wrong},
	})
	t.Setenv("SHARDKV_SIM_SEEDS", "100")
	killPatchesIn(t, "./txnsim", "TestWalksTakeTurnsAtVersion8", []patch{
		{"walks do not conflict", commit, "a.passTurn()", "", wrong},
	})
	t.Setenv("SHARDKV_SIM_SEEDS", "10")
	killPatchesIn(t, "./txnsim", "TestDeleteByPatternFinishes", []patch{
		{"recovery takes a pattern away", "internal/txn/lease.go", "a.keepPatterns()", "", "STARVED"},
	})
}
