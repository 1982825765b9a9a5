package placesim

import (
	"slices"
	"strings"
	"testing"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/tooling/testsize"
)

// While cluster.max_groups changes among the faults, no group is created beyond it. At rest the
// groups are within it, or a warning says which disk prevents that.
func TestGroupLimit(t *testing.T) {
	want := []string{"merged for the limit", "rest with spare hosts"}
	eachSeed(t, testsize.SimSeeds(t, 4, 24), want, func(r *trial) {
		w := newWorld(r)
		for w.now < faultTicks {
			if w.chance(2) {
				w.maxGroups = w.rng.IntN(4)
			}
			w.disturb()
			w.tickWithinLimit()
		}
		w.heal()
		w.converge()
		before := w.ownGroups()
		w.maxGroups = 1 + w.rng.IntN(3)
		w.changed = w.now
		w.converge()
		w.checkRest()
		switch after := w.ownGroups(); {
		case after > w.maxGroups && !w.warns("the groups are not merged"):
			w.fail("LIMIT: %d groups rest above a limit of %d", after, w.maxGroups)
		case after < before:
			w.note("merged for the limit")
		}
		if w.warns("a spare host") {
			w.note("rest with spare hosts")
		}
		w.checkStaysAtRest()
	})
}

func (w *world) tickWithinLimit() {
	before := w.ownGroups()
	w.tick()
	if after := w.ownGroups(); w.maxGroups > 0 && after > max(before, w.maxGroups) {
		w.fail("LIMIT: %d groups become %d with a limit of %d", before, after, w.maxGroups)
	}
}

// ownGroups counts the groups that the planner has created and that are not leaving.
func (w *world) ownGroups() (n int) {
	l := w.state.Layout()
	for gid := range l.Groups {
		if gid >= layout.FirstGID && !slices.Contains(l.Leaving, gid) {
			n++
		}
	}
	return n
}

func (w *world) warns(text string) bool {
	return slices.ContainsFunc(w.plan.Warnings, func(line string) bool { return strings.Contains(line, text) })
}
