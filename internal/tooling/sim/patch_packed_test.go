package sim

import "testing"

func TestPatchPacking(t *testing.T) {
	const write, wrong = "group/machine/write.go", "SERIAL|SNAPSHOT|READ|CUT|LEAK"
	t.Setenv("SHARDKV_SIM_SEEDS", "500")
	killPatchesIn(t, "./txnsim", "TestPacking", []patch{
		{"a collection that grows loses its packed rows", write, "m.unpack(tx, prefix, before)", "", wrong},
		{"a collection is packed without its stored rows", write, "v.ID == 0 || before != nil", "true", wrong},
		{"an intent hides the packed rows", "group/machine/packed.go", "w.Value.Packed = old.Packed", "", wrong},
	})
}
