package permit

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"shardkv/internal/tooling/testsize"
)

const (
	maxSkew    = 2000 // between the clocks of the ctrler's leaders
	stopWithin = Lifetime / 2
)

type phase int

const (
	working phase = iota
	stopped
	cutOff
	catchingUp
)

type simNode struct {
	name    string
	phase   phase
	process uint64
	started int64
	faulted int64 // when its last crash or cut began
	request *request
	last    *request // the request behind its last planned stop
}

// request is one run of the protocol, and then the stop that it allows.
type request struct {
	read    int64
	table   Table
	view    View
	unasked []*simNode
	health  map[string]Health
	next    *Table
	granted int64  // 0 until the table is stored
	process uint64 // that the operator means to stop
	exempt  bool   // it was granted since the node was down, or a group had no majority
}

type simGroup struct {
	voters             []*simNode
	wanted             int
	incoming, outgoing *simNode
}

// world has nodes that operators restart, while others crash and groups change their voters.
type world struct {
	*testing.T
	rng     *rand.Rand
	now     int64
	skew    int64
	nodes   []*simNode
	groups  []*simGroup
	layout  uint64
	table   Table
	late    []Table // that the network may still deliver
	reached map[string]bool
}

func newWorld(t *testing.T, seed uint64, reached map[string]bool) *world {
	w := &world{T: t, rng: rand.New(rand.NewPCG(seed, 0)), now: Lifetime, reached: reached}
	for i := range 4 + w.rng.IntN(4) {
		w.nodes = append(w.nodes, &simNode{name: fmt.Sprint("n", i), process: 1})
	}
	for range 1 + w.rng.IntN(3) {
		g := &simGroup{wanted: 3}
		if len(w.nodes) > 5 && w.rng.IntN(3) == 0 {
			g.wanted = 5
		}
		for _, i := range w.rng.Perm(len(w.nodes))[:g.wanted] {
			g.voters = append(g.voters, w.nodes[i])
		}
		w.groups = append(w.groups, g)
	}
	return w
}

func (w *world) step() {
	w.now += 1 + w.rng.Int64N(200)
	n := w.nodes[w.rng.IntN(len(w.nodes))]
	switch dice := w.rng.IntN(1000); {
	case dice < 2:
		w.now += Lifetime / 2
	case dice < 8 && n.phase == working && w.now-n.started > 2*maxSkew:
		n.phase = []phase{stopped, cutOff}[w.rng.IntN(2)]
		n.faulted = w.now
		n.last = nil
	case dice < 15: // The ctrler has a new leader.
		w.skew = w.rng.Int64N(maxSkew)
	case dice < 25 && len(w.late) > 0:
		w.store(w.late[w.rng.IntN(len(w.late))])
	case dice < 60:
		w.changeVoters(w.groups[w.rng.IntN(len(w.groups))], n)
	case dice < 120:
		w.recover(n)
	case dice < 140:
		w.prune()
	default:
		w.operate(n)
	}
}

func (w *world) recover(n *simNode) {
	switch n.phase {
	case stopped:
		n.process++
		n.started = w.now
		n.phase = catchingUp
	case cutOff:
		n.phase = catchingUp
	case catchingUp:
		n.phase = working
	}
}

// changeVoters moves a replica in three steps. Like the planner, it gives none to the holder of a permit.
func (w *world) changeVoters(g *simGroup, n *simNode) {
	switch {
	case g.outgoing == nil && !w.table.holds(n.name) && !slices.Contains(g.voters, n):
		w.layout++
		g.incoming = n
		g.outgoing = g.voters[w.rng.IntN(len(g.voters))]
	case g.incoming != nil && g.incoming.phase == working && w.rng.IntN(4) == 0:
		g.voters = append(g.voters, g.incoming)
		g.incoming = nil
	case g.incoming == nil && g.outgoing != nil && w.rng.IntN(4) == 0:
		g.voters = slices.DeleteFunc(g.voters, func(n *simNode) bool { return n == g.outgoing })
		g.outgoing = nil
	}
}

func (w *world) begin() *request {
	view := View{Now: w.now + w.skew, Processes: map[string]Process{}}
	return &request{read: w.now, table: w.table, view: view, unasked: slices.Clone(w.nodes), health: map[string]Health{}}
}

// survey asks some nodes, so that the answers differ in age. It completes the view after the last.
func (w *world) survey(r *request, count int) {
	for _, n := range r.unasked[:count] {
		r.health[n.name] = map[phase]Health{working: Working, catchingUp: Unsure}[n.phase]
		if r.health[n.name] != Down {
			r.view.Processes[n.name] = Process{ID: n.process, Uptime: w.now - n.started}
		}
	}
	r.unasked = r.unasked[count:]
	if len(r.unasked) > 0 {
		return
	}
	r.view.Layout = w.layout
	for i, g := range w.groups {
		seen := Group{Name: fmt.Sprint("group ", i), Wanted: g.wanted}
		for _, n := range g.voters {
			seen.Voters = append(seen.Voters, Voter{n.name, r.health[n.name]})
		}
		if g.incoming != nil {
			seen.Incoming = []string{g.incoming.name}
		}
		r.view.Groups = append(r.view.Groups, seen)
	}
}

// operate takes the next step of a node's operator.
func (w *world) operate(n *simNode) {
	switch r := n.request; {
	case r == nil:
		if w.now/20_000%3 > 0 && w.rng.IntN(10) == 0 { // The pauses let moves begin.
			n.request = w.begin()
			n.request.process = n.process
		}
	case w.now-r.read > stopWithin:
		n.request = nil
	case len(r.unasked) > 0:
		w.survey(r, 1+w.rng.IntN(len(r.unasked)))
	case r.next == nil:
		w.decide(n, r)
	case r.granted == 0:
		w.late = append(w.late, *r.next)
		if w.rng.IntN(10) > 0 && w.store(*r.next) {
			r.granted = w.now
		} else {
			n.request = nil
		}
	case w.rng.IntN(8) == 0:
		w.stop(n, r)
	}
}

func (w *world) decide(n *simNode, r *request) {
	next, refusal := r.table.Decide(n.name, r.view)
	needed := false
	for _, g := range r.view.Groups {
		running := 0
		member := slices.Contains(g.Incoming, n.name)
		for _, v := range g.Voters {
			member = member || v.Node == n.name
			if v.Health != Down {
				running++
			}
		}
		lost := 2*running <= len(g.Voters)
		needed = needed || member && !lost
		r.exempt = r.exempt || member && lost
	}
	down := r.health[n.name] == Down
	r.exempt = r.exempt || down
	if refusal == nil {
		w.checkEnded(r, next, n)
		r.next = &next
		return
	}
	if down || !needed {
		w.Fatalf("REPAIR: %s is of no use, but %s", n.name, refusal.Reason)
	}
	allWork := !slices.ContainsFunc(w.nodes, func(other *simNode) bool { return r.health[other.name] != Working })
	if allWork && !slices.ContainsFunc(r.table.Permits, func(p Permit) bool { return p.Node != n.name }) {
		w.Fatalf("ALONE: nothing is in the way of %s, but %s", n.name, refusal.Reason)
	}
	w.reached["a refusal"] = true
	n.request = nil
}

func (w *world) prune() {
	r := w.begin()
	w.survey(r, len(w.nodes))
	next := r.table.Prune(r.view)
	w.checkEnded(r, next, nil)
	if len(next.Permits) < len(r.table.Permits) {
		w.store(next)
	}
}

// checkEnded holds the end of each permit, other than that of the asker, to its definition.
func (w *world) checkEnded(r *request, next Table, asker *simNode) {
	for _, p := range r.table.Permits {
		n := w.nodes[slices.IndexFunc(w.nodes, func(n *simNode) bool { return n.name == p.Node })]
		expired := r.view.Now >= p.Granted+Lifetime
		process := r.view.Processes[n.name].ID
		restarted := p.Process != 0 && process != 0 && process != p.Process
		awaited := slices.ContainsFunc(r.view.Groups, func(g Group) bool {
			return g.HasMajority() && slices.Contains(g.Voters, Voter{n.name, Unsure})
		})
		switch kept := next.holds(p.Node); {
		case n == asker:
		case kept && (expired || restarted && !awaited):
			w.Fatalf("KEPT: the permit of %s has not ended", n.name)
		case !kept && !expired && (awaited || process == 0 || process == p.Process):
			w.Fatalf("EARLY: the permit of %s has ended", n.name)
		case !kept:
			w.reached[fmt.Sprintf("an end: expired %v, down at the grant %v", expired, p.Process == 0)] = true
		}
	}
}

func (w *world) store(next Table) bool {
	if !w.table.Admits(next, w.layout) {
		w.reached["a table that came too late"] = true
		return false
	}
	w.table = next
	return true
}

// stop uses a permit. No group may lose its majority by that, except through a fault that came after the request.
func (w *world) stop(n *simNode, r *request) {
	n.request = nil
	if n.process != r.process || n.phase == stopped || n.phase == cutOff {
		return
	}
	n.phase = stopped
	n.last = r
	for i, g := range w.groups {
		if r.exempt || !slices.Contains(g.voters, n) {
			continue
		}
		var missing []string
		for _, other := range g.voters {
			excused := other.faulted > r.read || other.last != nil && other.last.exempt && other.last.granted > r.granted
			if other.phase != working && !excused {
				missing = append(missing, other.name)
			}
		}
		if 2*len(missing) >= len(g.voters) {
			w.Fatalf("MAJORITY: group %d of %d voters lacks %v", i, len(g.voters), missing)
		}
		w.reached[fmt.Sprintf("%d of %d voters stopped", len(missing), len(g.voters))] = true
	}
}

func TestSeeds(t *testing.T) {
	reached := map[string]bool{}
	for seed := range testsize.Pick[uint64](300, 3000) {
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, seed, reached)
			for range 5000 {
				w.step()
			}
		}) {
			return
		}
	}
	for _, state := range []string{
		"a refusal", "a table that came too late", "1 of 3 voters stopped", "1 of 4 voters stopped", "2 of 5 voters stopped",
		"an end: expired true, down at the grant false", "an end: expired false, down at the grant false", "an end: expired false, down at the grant true",
	} {
		if !reached[state] {
			t.Errorf("no world has reached %q", state)
		}
	}
}
