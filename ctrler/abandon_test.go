package ctrler

import (
	"fmt"
	"slices"
	"testing"
)

func TestEarlierRepairIsNotReported(t *testing.T) {
	lines := []string{fmt.Sprintf(repairPrefix+"lost", 6), waitsFor(2)}
	for num, want := range map[uint64][]string{5: lines, 6: lines[1:], 7: lines[1:]} {
		if got := RepairsAfter(slices.Clone(lines), num); !slices.Equal(got, want) {
			t.Errorf("after config %d: %q", num, got)
		}
	}
}
