package placesim

import (
	"fmt"
	"slices"
	"testing"

	"shardkv/ctrler/planner"
	"shardkv/ctrler/promise"
	"shardkv/internal/tooling/testsize"
)

// founder is an automatic host before it has a cluster. All have the same gossip.join.
type founder struct {
	id       string
	seed     bool
	machine  *promise.Machine // nil: down
	saved    promise.Saved
	promised bool                      // ever
	role     bool                      // it gossips the ctrler role
	cluster  string                    // that it has bootstrapped, or was taken into
	heard    map[string]promise.Member // by id, as last gossiped
	side     int
}

type formation struct {
	*trial
	hosts    []*founder
	messages []promise.Message
	formed   string
}

// Hosts start in any order, hear only some of each other, crash, and are wiped unless they are seeds.
func TestFormation(t *testing.T) {
	eachSeed(t, testsize.SimSeeds(t, 20, 100), []string{"one seed", "several seeds", "enough seeds", "formed under faults"}, func(r *trial) {
		f, seeds := formation{trial: r}, []int{1, 1, 2, 3, 6}[r.rng.IntN(5)]
		r.note([]string{"one seed", "several seeds", "enough seeds"}[min(seeds, 3)-1])
		for i := range max(seeds, 3+r.rng.IntN(7)) {
			f.hosts = append(f.hosts, &founder{id: f.randomID(), seed: i < seeds, side: r.rng.IntN(2)})
		}
		for ; r.now < 150; r.now++ {
			f.disturb()
			f.tick(false)
		}
		if f.formed != "" {
			r.note("formed under faults")
		}
		for ; f.formed == ""; r.now++ {
			if f.tick(true); r.now > 500 {
				r.fail("CONVERGE: no cluster forms: %q", f.hosts[0].machine.Waiting())
			}
		}
	})
}

func (f *formation) randomID() string { return fmt.Sprintf("%08x", f.rng.Uint32()) }

func (f *formation) disturb() {
	switch h, n := f.hosts[f.rng.IntN(len(f.hosts))], f.rng.IntN(100); {
	case n < 5:
		h.machine = nil
	case n < 7 && !h.seed && !h.promised: // A lost promise may take an operator.
		*h = founder{id: f.randomID(), side: h.side}
	case n < 12:
		h.side = f.rng.IntN(2)
	}
}

// linked is lopsided: everybody reaches the seeds, but the sides do not hear each other.
func linked(a, b *founder, quiet bool) bool {
	return a.machine != nil && b.machine != nil && (quiet || a.seed || b.seed || a.side == b.side)
}

func (f *formation) tick(quiet bool) {
	inbox := f.messages
	f.messages = nil
	for _, h := range f.hosts {
		if h.machine == nil && (quiet || f.chance(20)) {
			setup := promise.Setup{Shards: 16, Placement: "balanced", Replicas: 3}
			h.machine = promise.New(promise.Config{Self: promise.Voter{Node: h.id, Server: h.id}, Setup: setup, GroupReplicas: 3}, h.saved, h.cluster)
			h.role, h.heard = true, map[string]promise.Member{}
		}
		if h.machine == nil {
			continue
		}
		view := f.view(h, quiet)
		f.step(h, promise.Input{View: &view, Elapsed: 250, Fresh: f.randomID(), Formed: h.cluster})
		for _, m := range inbox {
			from := slices.IndexFunc(f.hosts, func(o *founder) bool { return o.id == m.From })
			switch {
			case m.To != h.id || from < 0 || !linked(h, f.hosts[from], quiet):
			case quiet || f.chance(70):
				f.step(h, promise.Input{Message: &m})
			case f.chance(70):
				f.messages = append(f.messages, m)
			}
		}
	}
}

func (f *formation) view(h *founder, quiet bool) promise.View {
	var v promise.View
	seeds := map[string]bool{}
	for _, other := range f.hosts {
		if !linked(h, other, quiet) {
			delete(h.heard, other.id)
		} else if other == h || quiet || f.chance(15) {
			h.heard[other.id] = promise.Member{
				ID: other.id, Ctrler: other.role, Formed: other.cluster != "", Cluster: other.cluster,
				Setup: promise.Setup{Shards: 16, Placement: "balanced", Replicas: 3},
			}
		}
		if m, heard := h.heard[other.id]; heard {
			v.Members, seeds[other.id] = append(v.Members, m), other.seed
		} else if other.seed {
			v.Unheard = append(v.Unheard, other.id)
		}
	}
	v, role := planner.Stand(v, h.id, seeds, 3)
	h.role = role || len(v.Unheard) > 0
	return v
}

func (f *formation) step(h *founder, in promise.Input) {
	out := h.machine.Step(in)
	if out.Save != nil {
		h.saved, h.promised = *out.Save, true
	}
	f.messages = append(f.messages, out.Send...)
	if out.Bootstrap == nil {
		return
	}
	if h.cluster = h.saved.Promise.Cluster; f.formed != "" && f.formed != h.cluster {
		f.fail("SECOND: cluster %s forms beside %s", h.cluster, f.formed)
	}
	f.formed = h.cluster
}
