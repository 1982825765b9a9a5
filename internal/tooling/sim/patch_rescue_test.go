package sim

import "testing"

func TestPatchCtrlerRecovery(t *testing.T) {
	const rules, second = "ctrler/placement/rescue.go", "has applied another config"
	killPatchesIn(t, "shardkv/ctrler/placement", "TestRescueSimulation", []patch{
		{"a stale survivor adopts nothing", rules, "num <= newest; num++", "false; num++", second},
		{"an uncommitted tail is trusted", rules, "s.trusted(tail, known, newest)", "len(tail)", second},
		{"a silent group is passed over", rules, "if !heard &&", "if false &&", second + "|waits for ever"},
		{"a lost config is invented", "ctrler/placement/adopt.go", "tx.Put(numRow(rowGap, same.Num), []byte{1})", "", second},
	})
}
