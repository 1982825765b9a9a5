package reconcile

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestAgree(t *testing.T) {
	for _, c := range []struct {
		current, want int
		files         []Count
	}{
		{3, 3, nil},
		{1, 3, []Count{{3, false}, {3, true}}},
		{1, 1, []Count{{3, true}, {5, true}}},
		{1, 1, []Count{{3, true}, {}}},
		{5, 3, []Count{{3, true}, {3, true}}},
		{5, 5, []Count{{3, true}, {3, false}}},
	} {
		if got := Agree(c.current, c.files); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// world is a Raft group on seven hosts that fail, return and are removed.
type world struct {
	*testing.T
	rnd     *rand.Rand
	now     int64
	planner Planner
	goal    Goal
	servers []Server
	down    map[string]int64
}

var hosts = []string{"a", "b", "c", "d", "e", "f", "g"}

func TestPlannerProperties(t *testing.T) {
	seen := map[Verb]bool{}
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := world{
				T: t, rnd: rand.New(rand.NewPCG(seed, 0)), now: 1, down: map[string]int64{},
				goal:    Goal{Voters: 3, ReplaceAfter: int64(seed%3) * 5000, Removed: map[string]bool{}},
				servers: []Server{{ID: "a", Name: "a", Voter: true}},
			}
			for range 200 {
				w.disturb()
				seen[w.step(true)] = true
			}
			w.converge()
		})
	}
	if len(seen) != int(Swap)+1 {
		t.Errorf("only %v occurred", seen)
	}
}

func (w *world) up(host string) bool { return w.down[host] == 0 }

func (w *world) disturb() {
	switch host, n := hosts[w.rnd.IntN(len(hosts))], w.rnd.IntN(40); {
	case n < 4 && w.up(host):
		w.down[host] = w.now
	case n < 12 && !w.goal.Removed[host]:
		delete(w.down, host)
	case n == 12 && !w.up(host):
		w.goal.Removed[host] = true
	case n == 13:
		w.goal.Voters, w.goal.Shrink = w.rnd.IntN(6), w.rnd.IntN(2) == 0
	case n == 14:
		w.planner = Planner{} // a new leader
	}
}

func (w *world) count() (live, all int) {
	for _, s := range w.servers {
		if s.Voter {
			if all++; w.up(s.ID) {
				live++
			}
		}
	}
	return live, all
}

// step makes one change and checks it. With faults, logs lag and swaps are interrupted.
func (w *world) step(faults bool) Verb {
	defer func() { w.now += 1000 }()
	var candidates []Candidate
	for _, host := range hosts {
		if w.up(host) {
			candidates = append(candidates, Candidate{host, host})
		}
	}
	for i, s := range w.servers {
		w.servers[i].Reachable, w.servers[i].CaughtUp = w.up(s.ID), !faults || w.rnd.IntN(4) > 0
	}
	c := w.planner.Next(w.now, w.servers, candidates, w.goal)
	live, before := w.count()
	if live <= before/2 {
		return None // no leader
	}
	steps := []Change{c}
	if c.Verb == Swap {
		overdue := w.goal.ReplaceAfter > 0 && !w.up(c.Old) && w.now-w.down[c.Old] >= w.goal.ReplaceAfter
		if !overdue && !w.goal.Removed[c.Old] {
			w.Fatalf("%v: too early", c)
		}
		if steps = []Change{{Verb: AddVoter, ID: c.ID}}; !faults || w.rnd.IntN(4) > 0 {
			steps = append(steps, Change{Verb: Demote, ID: c.Old})
		}
	}
	for _, step := range steps {
		if step.Verb == AddVoter && !slices.Contains(w.servers, Server{ID: c.ID, Name: c.ID, Reachable: true, CaughtUp: true}) {
			w.Fatalf("%v: no caught-up non-voter in %v", c, w.servers)
		}
		w.servers = apply(w.servers, candidates, step)
		live, after := w.count()
		asked := w.goal.Removed[c.ID] || w.goal.Shrink && w.goal.Voters > 0 && after >= w.goal.Voters
		if live <= after/2 || after < before && !asked {
			w.Fatalf("%v: from %d voters to %d, %d alive, with %+v", c, before, after, live, w.goal)
		}
	}
	return c.Verb
}

// converge checks that a group with a majority reaches its goal once nothing happens.
func (w *world) converge() {
	if live, all := w.count(); live <= all/2 {
		return
	}
	w.goal.Voters, w.goal.Shrink, w.goal.ReplaceAfter = 1+w.rnd.IntN(len(hosts)-len(w.down)), true, 1000
	for range 40 {
		w.step(false)
	}
	live, all := w.count()
	if w.step(false) != None || live != all || all != w.goal.Voters || slices.ContainsFunc(w.servers, func(s Server) bool { return w.goal.Removed[s.ID] }) {
		w.Fatalf("%v does not meet %+v", w.servers, w.goal)
	}
}

func TestShrinkWaitsForRestartedVoter(t *testing.T) {
	servers, candidates := parse(t, "server a.1 voter down\nserver b.1 voter\ncandidate a.1\ncandidate b.1")
	if c := new(Planner).Next(0, servers, candidates, Goal{Voters: 1, Shrink: true}); c.Verb != None {
		t.Error(c)
	}
}

func TestShrinkKeepsLiveVoters(t *testing.T) {
	servers, offered := parse(t, "server a.1 voter down\nserver b.1 voter\nserver c.1 voter\nserver d.1 voter\ncandidate a.1")
	demote := Change{Verb: Demote, ID: "a.1"}
	var p Planner
	for _, step := range []struct {
		now        int64
		candidates []Candidate
		want       Change
	}{
		{0, offered, Change{}},
		{1, nil, demote},
		{openWithin - 1, offered, Change{}},
		{openWithin, offered, demote},
	} {
		if got := p.Next(step.now, servers, step.candidates, Goal{Voters: 3, Shrink: true}); got != step.want {
			t.Errorf("at %d ms: %v, want %v", step.now, got, step.want)
		}
	}
}
