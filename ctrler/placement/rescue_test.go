package placement

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
)

func (r *replica) fork() *replica { return &replica{rows{}.with(r.rows), r.state} }

// randomStep applies a command, which may be refused, and returns it.
func (r *replica) randomStep(t *testing.T, random *rand.Rand) Command {
	gid := shard.GID(1 + random.IntN(4))
	c := []Command{
		CreateGroup{GID: gid, Epoch: 1, Servers: []string{fmt.Sprint(random.Int())}},
		Join{Assents: r.assents(gid)}, Join{Assents: r.assents(gid)},
		Leave{GIDs: []shard.GID{gid}},
		Move{Shard: random.Uint64N(16), GID: gid},
	}[random.IntN(5)]
	r.step(t, c)
	return c
}

// The survivor has applied a part of the history. Its log holds some more, and
// then commands that were never committed. The groups stand at any config, and
// some are silent.
func TestRescueSimulation(t *testing.T) {
	t.Parallel()
	reached := map[string]int{}
	want := []string{"refused", "dropped", "adopted", "gap", "repair"}
	enough := func() bool { return !slices.ContainsFunc(want, func(what string) bool { return reached[what] < 20 }) }
	seeds := testsize.Seeds{Least: testsize.Pick(200, 1500), Most: 1500}
	for seed := range seeds.Until(enough) {
		if simulateRescue(t, rand.New(rand.NewPCG(seed, 0)), reached); t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
	for _, what := range want {
		if reached[what] < 20 {
			t.Errorf("%q happened %d times", what, reached[what])
		}
	}
}

func simulateRescue(t *testing.T, random *rand.Rand, reached map[string]int) {
	run := func(r *replica, most int) (log []Command) {
		for range random.IntN(most) {
			log = append(log, r.randomStep(t, random))
		}
		return log
	}
	majority := newReplica(t, 16, Balanced)
	run(majority, 30)
	survivor := majority.fork()
	tail := slices.Concat(run(majority, 10), run(majority.fork(), 6))
	run(majority, 20)
	truth := func(num uint64) shard.Config { c, _ := majority.state.Query(majority.rows, num); return c }

	e, applied := Evidence{Heard: map[shard.GID]uint64{}, Registries: []map[shard.GID]Group{majority.state.groups}}, map[shard.GID]uint64{}
	for gid := range shard.GID(5) {
		g, exists := majority.state.groups[gid]
		num := g.Base + random.Uint64N(majority.state.newest.Num-g.Base+1)
		switch fate := random.IntN(12); {
		case !exists || fate == 0:
			e.Lost = append(e.Lost, gid)
		case fate == 1:
			applied[gid] = num
		default:
			applied[gid], e.Heard[gid] = num, num
			e.Configs = append(e.Configs, truth(g.Base), truth(num))
		}
	}
	plan, err := survivor.state.Rescue(tail, e)
	if err != nil {
		if reached["refused"]++; len(applied) == len(e.Heard) || !strings.Contains(err.Error(), "--lost") {
			t.Error(err)
		}
		return
	}
	for _, c := range slices.Concat(tail[:plan.Keep], plan.Commands) {
		survivor.step(t, c)
	}
	reached["dropped"] += min(1, len(tail)-plan.Keep)
	reached["adopted"] += min(1, int(plan.Newest-plan.Own))
	reached["gap"] += min(1, len(plan.Gaps))
	if loaded, err := Load(survivor.rows); err != nil || !sameConfig(loaded.newest, survivor.state.newest) || !reflect.DeepEqual(loaded.groups, survivor.state.groups) {
		t.Errorf("the rows differ from the state: %v", err)
	}
	run(survivor, 20)
	for gid, at := range applied {
		if got, want := survivor.state.groups[gid], majority.state.groups[gid]; got.Base != want.Base || !slices.Equal(got.Servers, want.Servers) {
			t.Errorf("group %d is registered as %v, and was formed as %v", gid, got, want)
		}
		for num := range max(at, plan.Newest) + 1 {
			switch c, err := survivor.state.Query(survivor.rows, num); {
			case errors.Is(err, ErrNoConfig) && slices.Contains(plan.Gaps, num):
				if num > at {
					if reached["repair"]++; !survivor.state.NeedsRepair(nil) {
						t.Errorf("group %d waits for ever for config %d", gid, num)
					}
				}
			case err != nil || num <= at && !sameConfig(c, truth(num)):
				t.Errorf("group %d has applied another config %d (%v)", gid, num, err)
			}
		}
	}
}

// An adopted config may be a cancellation's, which a group that is behind can only be reset to.
func TestRescueRepairsAGroupBehindAnAdoptedConfig(t *testing.T) {
	majority := automatic(t)
	survivor := majority.fork()
	retire1001(t, majority)
	for applied, want := range map[uint64]bool{1: true, 2: false} {
		plan, err := survivor.state.Rescue(nil, Evidence{
			Configs: []shard.Config{majority.state.newest}, Heard: map[shard.GID]uint64{1002: applied, 1003: 2}, Layout: majority.state.layout,
		})
		if err != nil {
			t.Fatal(err)
		}
		r := survivor.fork()
		for _, c := range plan.Commands {
			r.accept(t, c)
		}
		if r.state.NeedsRepair(nil) != want {
			t.Errorf("with a group at config %d of 2, a repair is due: %t", applied, !want)
		}
	}
}
