package placement

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

func (r *replica) accept(t *testing.T, c Command) {
	t.Helper()
	if reply := r.step(t, c); reply.Refused != nil {
		t.Fatalf("%s: %v", c.Kind(), reply.Refused)
	}
	loaded, err := Load(r.rows)
	if err != nil || !bytes.Equal(loaded.layout.Append(nil), r.state.layout.Append(nil)) ||
		!reflect.DeepEqual(loaded.groups, r.state.groups) || !maps.Equal(loaded.owed, r.state.owed) {
		t.Fatalf("a restart after %s changes the state (%v):\n%+v\n%+v", c.Kind(), err, loaded, r.state)
	}
}

func (r *replica) reject(t *testing.T, c Command, why string) {
	t.Helper()
	if reply := r.step(t, c); reply.Refused == nil || !strings.Contains(reply.Refused.Text, why) {
		t.Fatalf("%s: got %v, want %q", c.Kind(), reply.Refused, why)
	}
}

func (r *replica) decision() layout.Decision {
	return layout.Decision{Layout: r.state.layout.Next(), Config: r.state.newest.Num}
}

// automatic returns a ctrler whose layout has three groups, of which two have joined.
func automatic(t *testing.T) *replica {
	r := newReplica(t, 8, Balanced)
	r.accept(t, Upgrade{version.V3})
	d := r.decision()
	d.Layout.Groups = map[shard.GID][]string{1001: {"a"}, 1002: {"b"}, 1003: {"c"}}
	r.accept(t, d)
	r.create(t, 1001, 1002, 1003)
	r.accept(t, Join{Assents: r.assents(1001, 1002)})
	return r
}

func (r *replica) wantCounts(t *testing.T, want map[shard.GID]int) {
	t.Helper()
	if got := r.state.newest.Counts(); !maps.Equal(got, want) {
		t.Fatalf("shards by group: %v, want %v", got, want)
	}
}

func TestDecisionsAreChecked(t *testing.T) {
	old := newReplica(t, 8, Balanced)
	old.accept(t, Upgrade{version.V2})
	old.reject(t, old.decision(), "needs cluster version 3")

	r := automatic(t)
	d := r.decision()
	r.accept(t, d)
	r.reject(t, d, "the layout has changed")
	d = r.decision()
	d.Remove, d.Moves = []string{"n1"}, []layout.Move{{Shard: 0, To: 1002}, {Shard: 1, To: 1003}}
	r.reject(t, d, "group 1003 is not in config")
	d.Moves, d.Config = d.Moves[:1], 7
	r.reject(t, d, "not 7 as planned")
	d.Config, d.Layout.Retired = 1, []shard.GID{1001}
	if r.accept(t, d); !r.state.hosts.Removed["n1"] || len(r.state.layout.Retired) > 0 {
		t.Errorf("removed %v, retired %v", r.state.hosts.Removed, r.state.layout.Retired)
	}
}

func TestGroupsOfTheLayoutKeepOthersShards(t *testing.T) {
	r := automatic(t)
	r.wantCounts(t, map[shard.GID]int{1001: 4, 1002: 4})
	d := r.decision()
	d.Moves = []layout.Move{{Shard: 0, To: 1002}, {Shard: 2, To: 1002}, {Shard: 4, To: 1002}}
	r.accept(t, d)
	r.accept(t, Join{Assents: r.assents(1003)})
	r.wantCounts(t, map[shard.GID]int{1001: 1, 1002: 7, 1003: 0})
	r.accept(t, Leave{GIDs: []shard.GID{1001}})
	r.wantCounts(t, map[shard.GID]int{1002: 7, 1003: 1})
	r.create(t, 1)
	r.accept(t, Join{Assents: r.assents(1)})
	r.wantCounts(t, map[shard.GID]int{1: 3, 1002: 3, 1003: 2})
}

// retire1001 lets group 1001 leave, which is not retired before the last drop.
func retire1001(t *testing.T, r *replica) {
	d := r.decision()
	d.Layout.Leaving, d.Leave = []shard.GID{1001}, []shard.GID{1001}
	r.accept(t, d)
	receiver := migrate.Inventory{GID: 1002, Epoch: 1, Config: 2, Pulling: []shard.GID{1001}}
	if r.accept(t, Progress{[]migrate.Inventory{receiver}}); r.state.layout.IsRetired(1001) {
		t.Fatal("retired while a shard is pulled from it")
	}
	receiver.Pulling = nil
	r.accept(t, Progress{[]migrate.Inventory{receiver}})
}

func TestRetirement(t *testing.T) {
	r := automatic(t)
	retire1001(t, r)
	l := r.state.layout
	if _, registered := r.state.groups[1001]; registered || !l.IsRetired(1001) || len(l.Leaving) > 0 || l.Groups[1001] != nil {
		t.Fatalf("registered %t, layout %+v", registered, l)
	}
	r.reject(t, CreateGroup{GID: 1001, Epoch: 1, Servers: []string{"s"}}, "is retired")

	r = automatic(t)
	r.accept(t, Abandon{1001})
	d := r.decision()
	d.Layout.Leaving = []shard.GID{1001}
	if r.accept(t, d); r.state.layout.IsRetired(1001) {
		t.Error("an abandoned group is retired before the repair")
	}
}

func TestRescueAdoptsTheLayout(t *testing.T) {
	majority := automatic(t)
	survivor := majority.fork()
	retire1001(t, majority)
	plan, err := survivor.state.Rescue(nil, Evidence{
		Configs: []shard.Config{survivor.state.newest, majority.state.newest}, Registries: []map[shard.GID]Group{survivor.state.groups},
		Heard: map[shard.GID]uint64{1002: 2, 1003: 0}, Layout: majority.state.layout,
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range plan.Commands {
		survivor.accept(t, c)
	}
	s := survivor.state
	if !bytes.Equal(s.layout.Append(nil), majority.state.layout.Append(nil)) || slices.Contains(s.Missing(nil), 1001) || len(s.groups) != 2 {
		t.Errorf("layout %+v, registry %v, a repair would wait for %v", s.layout, s.groups, s.Missing(nil))
	}
}

// A deposed leader's log retires a group to which the majority has given shards.
func TestRescueDistrustsAnUncommittedRetirement(t *testing.T) {
	majority := automatic(t)
	survivor := majority.fork()
	d := survivor.decision()
	d.Layout.Leaving = []shard.GID{1003}
	majority.accept(t, Join{Assents: majority.assents(1003)})
	plan, err := survivor.state.Rescue([]Command{d}, Evidence{Configs: []shard.Config{majority.state.newest}, Heard: map[shard.GID]uint64{1001: 2, 1002: 2, 1003: 2}})
	if err != nil || plan.Keep != 0 {
		t.Errorf("keeps %d commands: %v", plan.Keep, err)
	}
}

func TestSetsAreCheckedAndOutlastJoinsAndLeaves(t *testing.T) {
	r := automatic(t)
	d := r.decision()
	d.Layout.Together = [][]shard.ID{{0, 2, 6}}
	r.reject(t, d, "cluster.colocate")
	r.accept(t, Upgrade{version.Colocation})
	r.accept(t, d)
	for _, sets := range [][][]shard.ID{{{1, 8}}, {{1, 2}, {2, 3}}} {
		d = r.decision()
		d.Layout.Together = sets
		r.reject(t, d, "out of range, or in two sets")
	}
	r.create(t, 1, 2)
	for _, c := range []Command{Join{Assents: r.assents(1, 2)}, Leave{GIDs: []shard.GID{1001}}} {
		r.accept(t, c)
		if owners := r.state.newest.Owners; owners[0] != owners[2] || owners[0] != owners[6] {
			t.Fatalf("after a %s the owners are %v", c.Kind(), owners)
		}
	}
}

func TestRescueAdoptsSetsAtAReplicaThatMissedTheUpgrade(t *testing.T) {
	r := automatic(t)
	newest := r.state.layout.Next()
	newest.Together = [][]shard.ID{{0, 2}}
	plan, err := r.state.Rescue(nil, Evidence{Layout: newest, Heard: map[shard.GID]uint64{1001: 1, 1002: 1, 1003: 1}})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range plan.Commands {
		r.accept(t, c)
	}
	if got := r.state.layout.Together; !reflect.DeepEqual(got, newest.Together) {
		t.Errorf("the sets are %v", got)
	}
}

func TestMachinesWaitForTheirVersion(t *testing.T) {
	r := automatic(t)
	d := r.decision()
	d.Layout.Hosts = map[string]layout.Host{"host": {ID: "id", Machine: "machine"}}
	r.reject(t, d, "machine")

	// A replica that missed the upgrade still adopts such a layout.
	plan, err := r.state.Rescue(nil, Evidence{Layout: d.Layout, Heard: map[shard.GID]uint64{1001: 1, 1002: 1, 1003: 1}})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range plan.Commands {
		r.accept(t, c)
	}
	if !r.state.layout.HasMachines() {
		t.Errorf("the hosts are %v", r.state.layout.Hosts)
	}
}
