package topology

import (
	"slices"
	"testing"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
	"shardkv/membership"
	"shardkv/migrate"
)

func TestWhoIsBelievedToLead(t *testing.T) {
	const me, x, y = "me", "x", "y"
	run := func(epoch, term uint64, leader string, leads, ready bool) Replica {
		r := Replica{GID: 1, Epoch: epoch, Term: term, Running: true, Leading: leads, Ready: ready}
		if leader != "" {
			r.Leader = leader + ".1"
		}
		return r
	}
	known := Leader{Node: x, Epoch: 1, Term: 5}
	for name, c := range map[string]struct {
		from   string
		r      Replica
		before Leader
		after  string
	}{
		"hearsay fills a gap":              {me, run(1, 5, x, false, false), Leader{Epoch: 1, Term: 5}, x},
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
		"an old epoch is over":             {x, run(1, 99, x, true, true), Leader{Node: y, Epoch: 2, Term: 1}, y},
		"a replica that is down":           {y, Replica{GID: 1, Epoch: 1, Term: 9, Leading: true, Ready: true}, known, x},
		"hearsay about one that is silent": {me, run(1, 5, "silent", false, false), Leader{Epoch: 1, Term: 5}, ""},
		"hearsay about one that has left":  {me, run(1, 5, "left", false, false), Leader{Epoch: 1, Term: 5}, ""},
	} {
		d := &Directory{leaders: Leaders{1: c.before}, nodes: map[string]*nodeState{x: {}, y: {}, "silent": {failing: true}}}
		d.lead(c.from, c.r)
		if got := d.leaders[1].Node; got != c.after {
			t.Errorf("%s: leader %q, want %q", name, got, c.after)
		}
	}
}

func TestRefusalsMoveTheLeader(t *testing.T) {
	d := NewDirectory("me", func() []membership.Member { return nil })
	d.leaders[1] = Leader{Node: "a", Term: 5}
	d.rebuild()
	for _, step := range []struct{ node, hint, after string }{
		{"b", "c", "a"}, // not who was believed
		{"a", "a", "a"}, // it leads, but does not serve yet
		{"a", "c", "c"},
		{"c", "", ""},
	} {
		d.NotLeader(1, step.node, step.hint)
		if node := d.Table().Leaders[1]; node != step.after {
			t.Errorf("%s refused and named %q: leader %q, want %q", step.node, step.hint, node, step.after)
		}
	}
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

// A relay that has been removed must not make the nodes that ask it exit.
func TestRemovalIsNotRelayed(t *testing.T) {
	sent := relayedReport{Report: Report{Node: "a", askerRemoved: true}}
	if got := readRelayed(wire.NewReader(sent.append(nil, 0)), nil); len(got) != 1 || got[0].Node != "a" || got[0].askerRemoved {
		t.Errorf("got %+v", got)
	}
}

func FuzzRelayed(f *testing.F) {
	known := Report{Node: "a", Replicas: []Replica{{GID: 1, Running: true, Applied: 7}}}
	seed := relayedReport{Report{Node: "a", Replicas: []Replica{{GID: 1, Running: true, Applied: 8}}}, time.Second, -3}
	f.Add(seed.append(seed.append(seed.append(nil, 0), 1), 2))
	f.Fuzz(func(t *testing.T, data []byte) {
		if list := readRelayed(wire.NewReader(data), []Report{known}); len(list) > maxNodes || known.Replicas[0].Applied != 7 {
			t.Errorf("%d reports; the published one is now %+v", len(list), known)
		}
	})
}

func TestLeaderGoesWithItsReplica(t *testing.T) {
	d := NewDirectory("me", func() []membership.Member { return []membership.Member{{Node: "x"}} })
	d.take(d.nodes["x"], Report{Node: "x", Replicas: []Replica{{GID: 1, Term: 2, Running: true, Leading: true, Ready: true}}})
	before := d.leaders[1].Node
	d.take(d.nodes["x"], Report{Node: "x"})
	if after := d.leaders[1].Node; before != "x" || after != "" {
		t.Errorf("the leader is %q, then %q", before, after)
	}
}
