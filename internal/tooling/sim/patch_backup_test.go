package sim

import "testing"

func TestPatchBackups(t *testing.T) {
	const cut = "internal/backup/cut.go"
	killPatches(t, "TestBackups", []patch{
		{"writes pass the barrier", "group/machine/execute.go", "m.barrier != 0", "false", "CUT"},
		{"an expired barrier is confirmed", "group/machine/barrier.go", "m.barrier != from", "c.raise && m.barrier != from", "CUT"},
		{"a restart forgets the barrier", "group/machine/grouprow.go", "m.barrier = r.Uint64()", "r.Uint64()", "CUT|REPLEQ|RESTEQ"},
		{"an incomplete copy is saved", cut, "!before.complete() ||", "", "CUT"},
		{"an outdated frozen copy is saved", cut, "return after.Status.Serves() ||", "return true ||", "CUT"},
	})
}
