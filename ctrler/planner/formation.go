package planner

import (
	"slices"

	"shardkv/ctrler/promise"
)

// Stand returns the view that an automatic host gives to its promise machine, and
// whether it should go on gossiping the ctrler role while no cluster has formed.
// seeds holds the ids of the members that its gossip.join names; a host without
// that list is its own seed.
//
// With enough seeds no other automatic host stands, so only the lowest seed proposes.
// Otherwise all seeds stand with the lowest other ids, so any two proposals need the
// promise of the same seed. A seed that merely had no objection would clear any number
// of disjoint proposals.
func Stand(v promise.View, self string, seeds map[string]bool, replicas int) (_ promise.View, role bool) {
	var others []string
	missing := replicas
	for _, m := range v.Members {
		switch {
		case m.Ctrler && seeds[m.ID]:
			missing--
		case m.Ctrler:
			others = append(others, m.ID)
		}
	}
	slices.Sort(others)
	switch {
	case missing <= 0: // The others stay in view: one with explicit roles must be asked.
		others = []string{self}
	case missing < replicas:
		others = others[min(missing, len(others)):]
	}
	v.Members = slices.Clone(v.Members)
	for i, m := range v.Members {
		v.Members[i].Ctrler = m.Ctrler && (seeds[m.ID] || !slices.Contains(others, m.ID))
	}
	return v, seeds[self] || missing > 0
}
