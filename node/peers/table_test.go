package peers

import (
	"slices"
	"testing"
	"time"

	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/membership"
	"shardkv/migrate"
	"shardkv/node/peers/internal/topology"
)

func following(node string, term uint64) consensus.Status {
	return consensus.Status{LeaderID: server(node), Term: term}
}

func leading(node string, term uint64) consensus.Status {
	s := following(node, term)
	s.Leading, s.Ready = true, true
	return s
}

func (r *rig) allSee(gid shard.GID, leader string) func() bool {
	return func() bool {
		for _, n := range r.nodes {
			if node, client := n.Leader(gid); node != leader || leader != "" && client != leader+":7379" {
				return false
			}
		}
		return true
	}
}

func TestEveryNodeLearnsOfLeaders(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		a, b := r.nodes["a"].host(1), r.nodes["b"].host(1)
		a.set(following("b", 5), nil)
		b.set(leading("b", 5), nil)
		until(t, "b leads", r.allSee(1, "b"))
		changed := r.nodes["c"].Changed()
		b.set(following("", 5), nil)
		a.set(leading("a", 6), nil)
		r.nodes["a"].Wake() // as its replica leads now
		start := time.Now()
		until(t, "a leads", r.allSee(1, "a"))
		if took := time.Since(start); took > 200*time.Millisecond {
			t.Errorf("known everywhere after %v, not by a hint", took)
		}
		select {
		case <-changed:
		default:
			t.Error("no wake-up for a new leader")
		}
		b.set(leading("b", 5), nil) // it was paused, and still believes it leads
		<-time.After(3 * time.Second)
		if !r.allSee(1, "a")() {
			t.Error("the leader of an older term was believed")
		}
		r.nodes["c"].NotLeader(1, "a", "b") // a refused, and named b
		until(t, "a's own word counts more", r.allSee(1, "a"))
		if !r.nodes["a"].Hosts(1) || r.nodes["c"].Hosts(1) {
			t.Error("wrong hosts")
		}
	}, "a", "b", "c")
}

func TestGossipAloneIsNotBelieved(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		a := r.nodes["a"]
		b := r.nodes["b"].host(1)
		b.set(leading("b", 1), nil)
		r.nodes["b"].wall.Store(5000)
		r.mu.Lock()
		r.dead["b"] = true
		r.mu.Unlock()
		until(t, "a node that gossip calls dead leads", func() bool {
			node, _ := a.Leader(1)
			// The first report may be from before it had the replica, or the other clock.
			return node == "b" && len(a.Table().Holders[1]) > 0 && a.Table().Nodes["b"].Offset != 0
		})
		n := a.Table().Nodes["b"]
		if n.Alive || !n.Answers || !n.Reachable() || n.Offset < 4900 || n.Offset > 5100 {
			t.Errorf("alive %v, answers %v, offset %d ms", n.Alive, n.Answers, n.Offset)
		}
		if name, ok := a.Server(1, server("b")); name != "name-b" || !ok {
			t.Errorf("server %q, reachable %v", name, ok)
		}
		if _, ok := a.Server(1, "b.00000002"); ok {
			t.Error("a replica of another disk counts as reachable")
		}
		if a.Resigned(1, server("b")) || a.Resigned(1, "b.00000002") || !a.Resigned(2, server("b")) || a.Resigned(2, server("c")) {
			t.Error("it is not known what b has given up")
		}
		a.host(1).set(following("b", 1), nil)
		until(t, "both are candidates", func() bool { return len(a.Candidates(1)) == 2 })
		r.net.Cut("b", "a")
		until(t, "a silent node shows", func() bool { return !a.Table().Nodes["b"].Answers })
		if name, ok := a.Server(1, server("b")); name != "name-b" || ok {
			t.Errorf("silent server %q, reachable %v", name, ok)
		}
		if a.Resigned(2, server("b")) {
			t.Error("a silent node has given something up")
		}
		r.net.Heal("b", "a")
		until(t, "it is back", func() bool { return a.Table().Nodes["b"].Answers })
	}, "a", "b")
}

// If this fails, status shows the id of a disk that is gone instead of its host.
func TestNamesOfWipedDisks(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		p := r.nodes["a"].Peers
		p.mu.Lock()
		p.registry.now = Registry{At: 1, Names: map[string]string{"gone": "host-g"}}
		p.mu.Unlock()
		for id, want := range map[string]string{"gone": "host-g", "a": "name-a", "x": "x"} {
			if got := p.Name(id); got != want {
				t.Errorf("%s goes by %q", id, got)
			}
		}
	}, "a")
}

func TestWhoIsBelievedToLead(t *testing.T) {
	const me, x, y = "me", "x", "y"
	run := func(epoch, term uint64, leader string, leads, ready bool) Replica {
		r := Replica{GID: 1, Epoch: epoch, Term: term, Running: true, Leading: leads, Ready: ready}
		if leader != "" {
			r.Leader = server(leader)
		}
		return r
	}
	known := topology.Leader{Node: x, Epoch: 1, Term: 5}
	for name, c := range map[string]struct {
		from   string
		r      Replica
		before topology.Leader
		after  string
	}{
		"hearsay fills a gap":              {me, run(1, 5, x, false, false), topology.Leader{Epoch: 1, Term: 5}, x},
		"hearsay loses to what is known":   {me, run(1, 5, y, false, false), known, x},
		"hearsay of a newer term":          {me, run(1, 6, y, false, false), known, y},
		"own word of a newer term":         {y, run(1, 6, y, true, true), known, y},
		"own word of an older term":        {y, run(1, 4, y, true, true), known, x},
		"own word within the term":         {y, run(1, 5, y, true, true), known, y},
		"elected, not serving yet":         {y, run(1, 6, y, true, false), known, ""},
		"not serving any more":             {x, run(1, 5, "", false, false), known, ""},
		"not serving, in a newer term":     {x, run(1, 9, "", false, false), known, ""},
		"a candidate knows nothing":        {me, run(1, 9, "", false, false), known, x},
		"follower that names itself":       {x, run(1, 5, x, false, false), known, ""},
		"a new epoch starts at term 1":     {y, run(2, 1, y, true, true), known, y},
		"an old epoch is over":             {x, run(1, 99, x, true, true), topology.Leader{Node: y, Epoch: 2, Term: 1}, y},
		"a replica that is down":           {y, Replica{GID: 1, Epoch: 1, Term: 9, Leading: true, Ready: true}, known, x},
		"hearsay about one that is silent": {me, run(1, 5, "silent", false, false), topology.Leader{Epoch: 1, Term: 5}, ""},
		"hearsay about one that has left":  {me, run(1, 5, "left", false, false), topology.Leader{Epoch: 1, Term: 5}, ""},
	} {
		p := &Peers{leaders: topology.Leaders{1: c.before}, nodes: map[string]*nodeState{x: {}, y: {}, "silent": {failing: true}}}
		p.lead(c.from, c.r)
		if got := p.leaders[1].Node; got != c.after {
			t.Errorf("%s: leader %q, want %q", name, got, c.after)
		}
	}
}

func TestRefusalsMoveTheLeader(t *testing.T) {
	p := &Peers{
		cfg:     Config{Members: func() []membership.Member { return nil }},
		leaders: topology.Leaders{1: {Node: "a", Term: 5}},
	}
	p.rebuild()
	for _, step := range []struct{ node, hint, after string }{
		{"b", "c", "a"}, // not who was believed
		{"a", "a", "a"}, // it leads, but does not serve yet
		{"a", "c", "c"},
		{"c", "", ""},
	} {
		p.NotLeader(1, step.node, step.hint)
		if node, _ := p.Leader(1); node != step.after {
			t.Errorf("%s refused and named %q: leader %q, want %q", step.node, step.hint, node, step.after)
		}
	}
}

// If this fails, a group that has lost its majority while idle passes for healthy, and
// a damaged replica is deleted since a node that is gone is thought to have the rest.
func TestADeadNodeLeadsNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		a, b := r.nodes["a"].host(1), r.nodes["b"].host(1)
		a.set(following("b", 5), nil)
		b.set(leading("b", 5), nil)
		until(t, "b leads", r.allSee(1, "b"))
		r.nodes["b"].net.Close()
		<-time.After(3 * time.Second)
		if node, _ := r.nodes["c"].Leader(1); node != "b" {
			t.Errorf("leader %q, though gossip hears b", node)
		}
		r.mu.Lock()
		r.dead["b"] = true
		r.mu.Unlock()
		until(t, "nobody leads", func() bool {
			here, _ := r.nodes["a"].Leader(1)
			there, _ := r.nodes["c"].Leader(1)
			return here == "" && there == ""
		})
		r.nodes["c"].host(2).set(leading("c", 1), nil)
		until(t, "c leads", func() bool { node, _ := r.nodes["a"].Leader(2); return node == "c" })
		r.mu.Lock()
		c := r.nodes["c"]
		delete(r.nodes, "c")
		r.mu.Unlock()
		until(t, "a node that left leads nothing", func() bool { node, _ := r.nodes["a"].Leader(2); return node == "" })
		c.close()
	}, "a", "b", "c")
}

// If this fails, one write that takes too long makes a node lose sight of a group
// that it alone holds, for ever.
func TestOwnLeadershipIsFoundAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		a := r.nodes["a"]
		a.host(1).set(leading("a", 5), nil)
		until(t, "a leads", r.allSee(1, "a"))
		a.NotLeader(1, "a", "")
		until(t, "a still leads", r.allSee(1, "a"))
	}, "a")
}

// A client that follows redirections gives up after a few: two nodes, one of
// which has not heard of the newest config, must not send it back and forth.
func TestClientsAreSentOnlyToThoseWhoKnowAsMuch(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		a := r.nodes["a"]
		r.nodes["b"].host(1).set(leading("b", 5), nil)
		until(t, "b leads", r.allSee(1, "b"))
		if !a.adopt(configNum(2)) {
			t.Fatal("config 2 was not taken")
		}
		if node, client := a.Leader(1); node != "b" || client != "" {
			t.Errorf("leader %q at %q while it knows an older config", node, client)
		}
		until(t, "b is known to know config 2", func() bool { _, client := a.Leader(1); return client == "b:7379" })
		if num := r.nodes["b"].Config().Num; num != 2 {
			t.Errorf("b is at config %d", num)
		}
	}, "a", "b")
}

// Where the owner of a shard does not answer, routers ask these groups.
func TestWhoMayServeForOthers(t *testing.T) {
	held := func(node string, config uint64, leaving int) Held {
		r := Replica{Config: config}
		r.States[migrate.Leaving] = leaving
		return Held{node, r}
	}
	table := Table{
		Config:  shard.Config{Num: 7},
		Leaders: map[shard.GID]string{0: "a", 2: "a", 3: "a", 4: "a", 5: "b", 6: "a"},
		Holders: map[shard.GID][]Held{
			0: {held("a", 0, 0)},                    // the ctrler
			2: {held("a", 7, 0), held("b", 6, 0)},   // only a replica is behind
			3: {held("a", 7, 0)},                    // settled
			4: {held("a", 6, 0)},                    // behind
			5: {held("a", 7, 1), held("b", 7, 1)},   // has yet to hand out
			8: {held("a", 7, 1), held("b", 6, 100)}, // nobody leads it
		},
	}
	if got := table.findDonors(); !slices.Equal(got, []shard.GID{4, 5}) {
		t.Errorf("groups %v", got)
	}
}
