package placesim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/ctrler/planner"
	"shardkv/ctrler/planner/affinity"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
)

// One tick is a second.
const (
	faultTicks = 300
	quietTicks = 1500 // within which the cluster has to come to rest
	restTicks  = 50   // without a decision; longer than all the timings together
)

var timing = planner.Timing{ReplaceAfter: 10_000, Settle: 4000, Uneven: 8000, Rest: 20_000}

// eachSeed runs worlds, and fails unless they have met everything in want.
func eachSeed(t *testing.T, seeds testsize.Seeds, want []string, run func(*trial)) {
	reached := testsize.Reached{}
	if seed, err := strconv.ParseUint(os.Getenv("SHARDKV_SIM_SEED"), 10, 64); err == nil {
		run(&trial{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), reached: reached, show: true})
		return
	}
	for seed := range seeds.Until(func() bool { return reached.All(want) }) {
		ok := t.Run(fmt.Sprint(seed), func(t *testing.T) {
			run(&trial{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), reached: reached})
		})
		if !ok && os.Getenv("SHARDKV_SIM_FAILFAST") != "" {
			return
		}
	}
	reached.Require(t, want)
}

// trial is one seed's dice, clock and log.
type trial struct {
	t       *testing.T
	seed    uint64
	rng     *rand.Rand
	reached map[string]int
	show    bool
	now     int64 // ticks
}

func (r *trial) chance(percent int) bool { return r.rng.IntN(100) < percent }

func (r *trial) note(event string, details ...any) {
	if r.reached[event]++; r.show {
		r.t.Log(r.now, event, details)
	}
}

func (r *trial) fail(format string, args ...any) {
	r.t.Helper()
	r.t.Fatalf("seed %d, tick %d: %s", r.seed, r.now, fmt.Sprintf(format, args...))
}

func TestSeeds(t *testing.T) {
	eachSeed(t, testsize.SimSeeds(t, 4, 24), []string{
		"join", "crash", "death", "wipe", "partition", "zone outage", "other machine", "conversion", "count change", "pause",
		"drain", "drain refused", "drain cancelled", "drained", "group created", "group retired", "shards moved", "moved for load",
		"swap", "swap interrupted", "handover", "replica deleted", "replica reopened",
		"disk filled", "snapshot refused", "rest with a full disk",
	}, func(r *trial) { newWorld(r).run() })
}

type world struct {
	*trial
	zones, voters, maxReplicas int
	maxGroups                  int
	machines                   int // in each zone; with 0, no host names one
	quiet, smallDisks          bool

	hosts  []*host
	groups map[shard.GID]*group
	ids    int // of nodes and servers

	state   *placement.State
	configs []shard.Config
	holder  []shard.GID // by shard: the group that has its data
	loads   []planner.Load
	memory  planner.Memory
	plan    planner.Plan // the last one
	changed int64        // when the layout, a membership or a directory last changed

	programs []program       // only with cluster.colocate
	links    []affinity.Link // as the leader knows them
	colocate bool
}

func newWorld(r *trial) *world {
	w := &world{
		trial: r, groups: map[shard.GID]*group{}, state: placement.New(),
		zones: []int{0, 2, 3, 3, 4}[r.rng.IntN(5)], voters: []int{1, 3, 3, 3, 3, 5}[r.rng.IntN(6)], maxReplicas: []int{4, 8, 8}[r.rng.IntN(3)],
	}
	shards, rule := []int{5, 32, 64}[r.rng.IntN(3)], placement.Balanced
	if r.chance(10) {
		rule = placement.Ring
	}
	w.holder, w.loads = make([]shard.GID, shards), make([]planner.Load, shards)
	for i := range w.loads {
		w.loads[i].Bytes = 50<<20 + r.rng.Int64N(50<<20)
	}
	w.apply(placement.CreateCluster{Cluster: placement.Cluster{ID: "c", Shards: shards, Placement: rule, CtrlerReplicas: 3, GroupReplicas: w.voters}})
	w.apply(placement.Upgrade{To: version.Latest})
	w.smallDisks = r.chance(40)
	w.machines = []int{0, 0, 2, 3}[r.seed%4]
	pinned := r.chance(30)
	var founders []*host
	for i := range max(3, w.voters) {
		h := w.join()
		if pinned {
			h.Auto, h.Roles = false, []shard.GID{0, 1}
		}
		if h.Seed = i < 3; h.Seed {
			w.open(h, 0)
			founders = append(founders, h)
		}
	}
	w.found(0, founders)
	return w
}

func (w *world) run() {
	for w.now < faultTicks {
		w.disturb()
		w.tick()
	}
	w.heal()
	w.converge()
	w.checkRest()
	w.checkStaysAtRest()
	w.fillOneDisk()
}

func (w *world) checkStaysAtRest() {
	for rested := w.changed; w.now < rested+3*restTicks; {
		if w.groups[0].depose(); w.changed != rested { // A new leader has no memory.
			w.fail("REST: a cluster at rest has changed: %q", w.plan.Steps)
		}
		for range restTicks / 2 {
			w.tick()
		}
	}
}

// converge runs until the cluster is at rest.
func (w *world) converge() {
	deadline := w.now + quietTicks
	for w.now-w.changed < restTicks || len(w.plan.Steps) > 0 {
		w.tick()
		if w.now > deadline {
			w.fail("CONVERGE: last change at %d, plan %q", w.changed, w.plan.Steps)
		}
	}
}

func (w *world) tick() {
	w.now++
	for _, h := range w.hosts {
		if h.up {
			w.runHost(h)
		}
	}
	for _, gid := range w.gids() {
		w.runGroup(w.groups[gid])
	}
	w.moveShards()
	w.runCtrler()
}

func (w *world) gids() []shard.GID { return slices.Sorted(maps.Keys(w.groups)) }

// disturb lets at most one thing happen.
func (w *world) disturb() {
	h := w.hosts[w.rng.IntN(len(w.hosts))]
	switch n := w.rng.IntN(300); {
	case n < 6 && len(w.hosts) < 12:
		w.note("join", w.join().name)
	case n < 14 && h.up:
		w.note("crash", h.name)
		w.crash(h)
		w.schedule(h)
	case n < 50:
		h.up = !h.dead
	case n < 52 && w.expendable(h):
		w.note("death", h.name)
		w.crash(h)
		h.dead = true
	case n < 54 && w.expendable(h) && !h.dead:
		w.note("wipe", h.name)
		w.wipe(h)
	case n < 57:
		w.note("partition")
		for _, h := range w.hosts {
			h.side = w.rng.IntN(3) / 2
		}
	case n < 59 && w.zones > 0:
		w.note("zone outage", h.Zone)
		for _, other := range w.hosts {
			if other.Zone == h.Zone {
				other.side = 2
			}
		}
	case n < 70:
		for _, h := range w.hosts {
			h.side = 0
		}
		h.disk.foreign, h.disk.refuses = 0, false
	case n < 75:
		w.drain(h)
	case n < 85 && !h.Auto:
		w.note("conversion", h.name)
		w.crash(h)
		h.Auto, h.Roles, h.up = true, nil, !h.dead
	case n == 85:
		w.note("pause")
		w.apply(w.state.Layout().Pause(true))
	case n > 85 && n < 100 && w.state.Layout().Paused:
		w.apply(w.state.Layout().Pause(false))
	case n == 100 || n == 105:
		w.fillDisk(h)
	case n == 107 || n == 108:
		w.cancelDrain()
	case n == 106:
		h.disk.refuses = true
	case n == 101 && w.voters > 1 && w.chance(50):
		w.voters = 8 - w.voters
		w.note("count change", w.voters)
	case n > 101 && n < 105:
		w.heat()
	}
}

// heat puts the traffic on the shards of one group.
func (w *world) heat() {
	hot := w.holder[w.rng.IntN(len(w.holder))]
	for i := range w.loads {
		if w.loads[i].Traffic = 10; w.holder[i] == hot {
			w.loads[i].Traffic = 5000 * w.rng.Float64()
		}
	}
}

// heal ends the faults, and leaves enough hosts for whatever has been begun.
func (w *world) heal() {
	w.quiet, w.changed = true, w.now
	usable := 0
	for _, h := range w.hosts {
		h.up, h.side = !h.dead, 0
		h.disk.foreign, h.disk.refuses = 0, false
		if h.up && h.Auto && !slices.Contains(w.state.Layout().Draining, h.name) {
			usable++
		}
	}
	for ; usable < max(3, w.voters); usable++ {
		w.join()
	}
	w.apply(w.state.Layout().Pause(false))
}

// expendable says whether every group keeps a majority without a host's disk.
func (w *world) expendable(h *host) bool {
	for _, g := range w.groups {
		if !g.majority(func(s *server) bool { return s.host != h && !s.host.dead && s.replica(g) != nil }) {
			return false
		}
	}
	return true
}

// checkRest judges a cluster that has come to rest.
func (w *world) checkRest() {
	l := w.state.Layout()
	if len(l.Draining)+len(l.Leaving) > 0 || !slices.Equal(w.holder, w.state.Newest().Owners) || slices.Contains(w.holder, 0) {
		w.fail("CONVERGE: unfinished at rest: %+v, shards at %v", l, w.holder)
	}
	for _, gid := range w.gids() {
		g, perZone, zones := w.groups[gid], map[string]int{}, map[string]bool{}
		live := g.count(func(s *server) bool { return s.voter && g.reaches(s) })
		if all := g.count(func(s *server) bool { return s.voter }); live != w.wanted(gid) || all != live {
			w.fail("CONVERGE: group %d rests with %d of %d voters alive, and wants %d", gid, live, all, w.wanted(gid))
		}
		pinned := g.count(func(s *server) bool { return !s.host.Auto }) > 0
		for _, s := range g.servers {
			perZone[s.host.Zone]++
		}
		for _, h := range w.hosts {
			if h.up && h.Auto && len(h.replicas) < w.maxReplicas {
				zones[h.Zone] = true
			}
		}
		if !pinned {
			w.checkMachines(gid, g)
		}
		for zone := range zones {
			if most := slices.Max(slices.Collect(maps.Values(perZone))); !pinned && perZone[zone] == 0 && 2*most > live && most > 1 && (live == 3 || most > 3) {
				w.fail("ZONES: group %d rests at %v although zone %s has room", gid, perZone, zone)
			}
		}
	}
	for _, h := range w.hosts {
		if held := slices.Sorted(maps.Keys(h.replicas)); h.up && h.Auto && !slices.Equal(held, l.Assigned(h.name)) {
			w.fail("CONVERGE: %s rests with replicas %v, and is assigned %v", h.name, held, l.Assigned(h.name))
		}
	}
}
