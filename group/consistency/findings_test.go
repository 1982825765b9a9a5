package consistency

import (
	"testing"

	"shardkv/internal/shard"
)

// Only what compared alike is forgotten.
func TestFindingsEnd(t *testing.T) {
	var f Findings
	f.begin()
	for s := range shard.ID(3) {
		f.Add(s, "differs")
	}
	f.begin()
	f.keep(1)
	f.remove(2)
	f.end()
	if got := f.lines; len(got) != 1 || got[1] == "" {
		t.Errorf("left: %v", got)
	}
}
