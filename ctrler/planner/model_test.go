package planner

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/diskspace"
	"shardkv/internal/shard"
)

// model is a cluster that carries out every decision within a second. The simulator
// in internal/tooling/sim/placesim has the delays and the faults.
type model struct {
	tb      testing.TB
	in      Input // without Hosts and Groups
	hosts   map[string]*Host
	down    map[string]bool
	voters  map[shard.GID][]string // of the groups that have formed
	left    map[shard.GID]bool
	broken  string           // a host that answers and opens no replica of a group
	stalled string           // a host whose copies make no progress
	disks   map[string]int64 // the space for replicas of some hosts; Free and Short follow from it
	ratio   float64          // bytes on disk for each byte of a shard; 0: not reported
	copied  int64            // bytes, to all replicas
}

func newModel(tb testing.TB, shards, replicas int) *model {
	return &model{
		tb: tb, hosts: map[string]*Host{}, down: map[string]bool{}, voters: map[shard.GID][]string{}, left: map[shard.GID]bool{},
		disks: map[string]int64{},
		in: Input{
			Config: shard.Empty(shards), Replicas: replicas, Shards: make([]Load, shards),
			Timing: Timing{ReplaceAfter: 300_000}, Removed: map[string]bool{},
		},
	}
}

// add starts an automatic host. The first ones form the ctrler.
func (m *model) add(name, zone string, weight float64) *Host {
	h := &Host{Name: name, Free: 1 << 50, Host: layout.Host{ID: "id-" + name, Zone: zone, Weight: weight, Auto: true, MaxReplicas: 8}}
	if m.hosts[name] = h; len(m.voters[0]) < min(3, m.in.Replicas) && m.in.Layout.Num == 0 {
		m.voters[0] = append(m.voters[0], name)
	}
	return h
}

func (m *model) led(gid shard.GID) bool {
	return 2*len(filter(m.voters[gid], m.up)) > len(m.voters[gid])
}

func (m *model) up(name string) bool { return !m.down[name] && !m.in.Removed["id-"+name] }

func (m *model) input() Input {
	in := m.in
	for _, name := range filter(slices.Sorted(maps.Keys(m.hosts)), m.up) {
		h := *m.hosts[name]
		h.Holds = layout.Layout{Groups: m.voters}.Assigned(name)
		if space, ok := m.disks[name]; ok {
			h.Free = space - int64(cmp.Or(m.ratio, 1)*float64(m.held(name)))
			h.Short = h.Free < max(h.MinFree, diskspace.Reserve)
		}
		in.Hosts = append(in.Hosts, h)
	}
	for _, gid := range slices.Sorted(maps.Keys(m.voters)) {
		g := Group{GID: gid, Voters: in.Replicas, Shrink: true, Left: m.left[gid], Led: m.led(gid), Settled: m.led(gid)}
		if gid == 0 {
			g.Voters = min(3, in.Replicas)
		}
		for _, name := range filter(m.voters[gid], func(string) bool { return g.Led }) {
			g.Members = append(g.Members, Member{Host: name, Voter: true, Live: m.runs(name, gid)})
		}
		if slices.Contains(in.Layout.Groups[gid], m.stalled) && !slices.Contains(m.voters[gid], m.stalled) {
			g.Members = append(g.Members, Member{Host: m.stalled, Live: true, Stalled: stallTimeout})
		}
		if m.ratio > 0 {
			g.Stored = int64(m.ratio * float64(m.bytes(gid)))
		}
		in.Groups = append(in.Groups, g)
	}
	return in
}

// checkDeterministic plans again from a copy that has crossed the wire in another order.
func (m *model) checkDeterministic() {
	var copied Input
	in := m.input()
	text, err := json.Marshal(in)
	if err == nil {
		err = json.Unmarshal(text, &copied)
	}
	if err != nil {
		m.tb.Fatal(err)
	}
	slices.Reverse(copied.Hosts)
	slices.Reverse(copied.Groups)
	if a, b := Next(in), Next(copied); !reflect.DeepEqual(a, b) {
		m.tb.Fatalf("two plans for one input:\n%+v\n%+v", a, b)
	}
	if after, _ := json.Marshal(in); string(after) != string(text) {
		m.tb.Fatal("planning has changed its input")
	}
}

// tick plans once, carries the decision out, and lets time pass.
func (m *model) tick(ms int64) Plan {
	plan := Next(m.input())
	if m.in.Memory = plan.Memory; plan.Decision != nil {
		m.decide(*plan.Decision)
	}
	m.follow()
	m.in.Now += ms
	return plan
}

func (m *model) decide(d layout.Decision) {
	m.in.Layout, m.in.Config = d.Layout, m.in.Config.Clone()
	for _, move := range d.Moves {
		m.give(int(move.Shard), move.To)
	}
	for _, gid := range d.Leave {
		delete(m.in.Config.Groups, gid)
		m.left[gid] = true
		m.place()
	}
	for _, id := range d.Remove {
		m.in.Removed[id] = true
	}
}

func (m *model) give(id int, to shard.GID) {
	if from := m.in.Config.Owners[id]; from != to && from != 0 {
		m.copied += m.in.Shards[id].Bytes * int64(len(m.voters[to]))
	}
	m.in.Config.Owners[id] = to
}

// place evens out the shard counts if some have no owner, or as a stand-in for the ring.
func (m *model) place() {
	c := m.in.Config
	if m.in.Ring || slices.ContainsFunc(c.Owners, func(gid shard.GID) bool { return c.Groups[gid].Epoch == 0 }) {
		for id, gid := range placement.Rebalance(c.Owners, c.GIDs()) {
			m.give(id, gid)
		}
	}
}

// follow brings the groups to the layout.
func (m *model) follow() {
	l := m.in.Layout.Clone()
	m.in.Config = m.in.Config.Clone()
	for _, gid := range slices.Clone(l.Leaving) {
		if _, joined := m.in.Config.Groups[gid]; !joined {
			l.Leaving, l.Retired = filter(l.Leaving, func(g shard.GID) bool { return g != gid }), append(l.Retired, gid)
			slices.Sort(l.Retired)
			delete(l.Groups, gid)
			delete(m.voters, gid)
		}
	}
	for gid, wanted := range l.Groups {
		old, formed := m.voters[gid]
		arriving := filter(wanted, func(name string) bool { return !slices.Contains(old, name) })
		if slices.Contains(arriving, m.stalled) {
			continue
		}
		if (m.led(gid) || !formed) && len(filter(arriving, m.up)) == len(arriving) && !slices.Contains(arriving, m.broken) {
			m.voters[gid] = wanted
			m.copied += int64(len(arriving)) * m.bytes(gid)
		}
	}
	for gid := range m.voters {
		if gid != 0 && !m.left[gid] {
			m.in.Config.Groups[gid] = shard.Group{Epoch: 1}
		}
	}
	if m.in.Layout = l; len(m.in.Config.Groups) > 0 {
		m.place()
	}
}

// rest ticks until nothing is left that time would change, and returns the last plan.
func (m *model) rest(each func(Plan)) Plan {
	for idle, ticks := 0, 0; ticks < 2000; ticks++ {
		wait := int64(1000)
		if idle > 0 {
			wait = 30_000
		}
		plan := m.tick(wait)
		if each(plan); plan.Decision != nil {
			idle = 0
		} else if idle++; idle > 3 {
			return plan
		}
	}
	m.tb.Fatalf("no rest: %v", Next(m.input()).Steps)
	return Plan{}
}

func (m *model) settle() {
	if plan := m.rest(func(Plan) {}); len(plan.Steps) > 0 {
		m.tb.Fatalf("stuck: %v", plan.Steps)
	}
}

func (m *model) bytes(gid shard.GID) (n int64) {
	for id, owner := range m.in.Config.Owners {
		if owner == gid && gid != 0 {
			n += m.in.Shards[id].Bytes
		}
	}
	return n
}

func (m *model) held(name string) (n int64) {
	for _, gid := range (layout.Layout{Groups: m.voters}).Assigned(name) {
		n += m.bytes(gid)
	}
	return n
}

// fill gives each shard about a GiB, as hashed keys do.
func (m *model) fill() {
	rng := rand.New(rand.NewPCG(1, 2))
	for id := range m.in.Shards {
		m.in.Shards[id].Bytes = int64((0.95 + 0.1*rng.Float64()) * (1 << 30))
	}
}

// deviation returns how far the worst host is from the share that weights and zones give it.
func (m *model) deviation() (worst float64) {
	hosts, total := newCluster(m.input()).autoHosts(), int64(0)
	for _, l := range m.in.Shards {
		total += l.Bytes
	}
	for h, share := range shares(hosts, m.in.Replicas, lowestLimits(hosts, m.in.Replicas), whole) {
		worst = max(worst, math.Abs(float64(m.held(h.Name))/(share*float64(total))-1))
	}
	return worst
}

// runs says whether a replica is open. A disk without any space stops the ctrler's.
func (m *model) runs(name string, gid shard.GID) bool {
	if !m.up(name) {
		return false
	}
	if gid == 0 {
		return m.hosts[name].Free > 16<<20
	}
	return name != m.broken
}
