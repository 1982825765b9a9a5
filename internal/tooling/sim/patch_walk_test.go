package sim

import "testing"

func TestPatchWalks(t *testing.T) {
	const walk, commit, patterns = "internal/txn/walk.go", "internal/txn/commit.go", "group/machine/txn_patterns.go"
	const wrong = "SERIAL|SNAPSHOT|READ|CUT|HOLD"
	t.Setenv("SHARDKV_SIM_SEEDS", "400")
	killPatchesIn(t, "./txnsim", "TestWalks", []patch{
		{"a write passes a pattern", "internal/txn/table.go", "more && t.patterns > 0", "false", wrong},
		{"a commit outlives its holds", walk, "commit.Receipts = ", "_ = ", wrong},
		{"a reader outlives its holds", commit, "a.confirmHolds()", "", wrong},
		{"a split hold covers one shard", patterns, "range shards {", "range shards[:1] {", wrong},
	})
	killPatchesIn(t, "./txnsim", "TestLateCommitNeedsItsHolds", []patch{
		{"a commit in doubt loses its holds", walk, "if a.walks.inDoubt {", "if false {", wrong},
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
