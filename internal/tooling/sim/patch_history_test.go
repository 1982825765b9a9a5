package sim

import "testing"

func TestPatchHistories(t *testing.T) {
	const rules, calls = "internal/consensus/history/history.go", "internal/consensus/raftnet/introduce.go"
	const pkg = "shardkv/internal/consensus"
	killPatchesIn(t, pkg, "TestDivergedReplicaStops", []patch{
		{"a term may be used twice", rules, " || slices.ContainsFunc(other.Terms, t.reuses)", "", "VERDICT"},
		{"a crash forgets what is committed", rules, "if e.Command {", "if false {", "ELECTED"},
	})
	killPatchesIn(t, pkg, "TestFormerLeaderStopsNobody", []patch{
		{"a former leader is believed", calls, " && n.Confirm(term)", "", "FAILED"},
	})
}
