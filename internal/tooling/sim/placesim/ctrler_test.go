package placesim

import (
	"maps"
	"slices"

	"shardkv/ctrler/placement"
	"shardkv/ctrler/planner"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/diskspace"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// noRows is a placement.Tx that keeps nothing: the ctrler's replicas never restart here.
type noRows struct{}

func (noRows) Get([]byte) ([]byte, bool)                        { return nil, false }
func (noRows) Scan(_, _ []byte, _ func(row, value []byte) bool) {}
func (noRows) Put(_, _ []byte)                                  {}
func (noRows) Delete([]byte)                                    {}

// apply commits a command, and judges the retirements and removals that it brings.
func (w *world) apply(c placement.Command) {
	c, err := placement.ReadCommand(c.Append(nil))
	if err != nil {
		w.fail("%v", err)
	}
	next, reply := w.state.Step(noRows{}, c)
	if reply.Refused != nil {
		w.fail("REFUSED: %s: %v", c.Kind(), reply.Refused)
	}
	if w.state = next; uint64(len(w.configs)) == next.Newest().Num {
		w.configs = append(w.configs, next.Newest())
	}
	for _, gid := range next.Layout().Retired {
		if g := w.groups[gid]; g != nil {
			if slices.Contains(w.holder, gid) || slices.Contains(next.Newest().Owners, gid) || w.owes(g) {
				w.fail("RETIRE: group %d is retired while a shard needs it", gid)
			}
			w.note("group retired", gid)
			delete(w.groups, gid)
		}
	}
	for _, h := range w.hosts {
		if next.Hosts().Removed[h.ID] && !h.dead {
			w.note("drained", h.name)
			for _, gid := range w.gids() {
				if g := w.groups[gid]; g.count(func(s *server) bool { return s.host == h && s.voter && s.replica(g) != nil }) > 0 {
					w.fail("DELETE: %s is removed while it votes in group %d", h.name, gid)
				}
			}
			w.crash(h)
			h.dead = true
		}
	}
}

// owes says whether a shard has yet to pass through a group.
func (w *world) owes(g *group) bool {
	return len(g.pulling) > 0 || slices.ContainsFunc(w.configs[g.config:], func(c shard.Config) bool { return slices.Contains(c.Owners, g.gid) })
}

func (w *world) forget() {
	w.memory = planner.Memory{}
	w.links = nil
}

func (w *world) runCtrler() {
	leader := w.groups[0].leader
	if leader == nil {
		return
	}
	w.formGroups(leader)
	var inventories []migrate.Inventory
	var assents []placement.Assent
	for _, gid := range w.gids()[1:] {
		if g := w.groups[gid]; leader.reaches(g.leader) {
			inventories = append(inventories, migrate.Inventory{GID: gid, Epoch: 1, Config: g.config, Pulling: slices.Sorted(maps.Values(g.pulling))})
			if w.state.Groups()[gid].WantsAutoJoin() && w.chance(50) {
				assents = append(assents, placement.Assent{GID: gid, Epoch: 1, Config: g.config})
			}
		}
	}
	if len(assents) > 0 {
		before := w.state.Newest()
		w.apply(placement.Join{Auto: true, Assents: assents})
		if c, _ := w.state.Cluster(); c.Placement != placement.Ring && len(before.Groups) > 0 && assents[0].GID >= layout.FirstGID && !slices.Equal(before.Owners, w.state.Newest().Owners) {
			w.fail("UNDO: a group of the planner joins with shards")
		}
	}
	if w.state.NeedsProgress(inventories) {
		w.apply(placement.Progress{Groups: inventories})
	}
	w.reportLinks()
	in := w.input(leader)
	w.plan = planner.Next(in)
	if w.memory = w.plan.Memory; w.plan.Decision != nil && (w.quiet || w.chance(90)) {
		w.judge(in, *w.plan.Decision)
		w.apply(*w.plan.Decision)
		w.changed = w.now
	}
}

// formGroups founds each group of which enough wanted hosts offer a replica.
func (w *world) formGroups(leader *host) {
	offered, l := map[shard.GID][]*host{}, w.state.Layout()
	for _, h := range w.hosts {
		for gid, r := range h.replicas {
			if w.groups[gid] == nil && !l.IsRetired(gid) && h.reaches(leader) && h.offers[gid] == r.server && (l.Groups[gid] == nil || slices.Contains(l.Groups[gid], h.name)) {
				offered[gid] = append(offered[gid], h)
			}
		}
	}
	for _, gid := range slices.Sorted(maps.Keys(offered)) {
		if hosts := offered[gid]; len(hosts) >= w.voters {
			w.note("group created", gid)
			w.apply(placement.CreateGroup{GID: gid, Epoch: 1, Servers: []string{"any"}})
			w.found(gid, hosts[:w.voters])
		}
	}
}

func (w *world) input(leader *host) planner.Input {
	cluster, _ := w.state.Cluster()
	in := planner.Input{
		Now: w.now * 1000, Memory: w.memory, Timing: timing, Version: w.state.Version(), Layout: w.state.Layout(), Config: w.state.Newest(),
		Ring: cluster.Placement == placement.Ring, Replicas: w.voters, Removed: w.state.Hosts().Removed, Shards: w.loads,
		MaxGroups: w.maxGroups, Colocate: w.colocate, Links: w.links,
	}
	for _, h := range w.hosts {
		if h.reaches(leader) {
			in.Hosts = append(in.Hosts, planner.Host{Name: h.name, Host: h.Host, Free: w.free(h), Short: w.short(h), Holds: slices.Collect(maps.Keys(h.replicas))})
		}
	}
	for gid, g := range w.groups {
		seen := planner.Group{GID: gid, Voters: w.wanted(gid), Shrink: true, Left: w.state.Groups()[gid].Left, Led: leader.reaches(g.leader)}
		if seen.Led {
			seen.Settled = g.config == in.Config.Num && len(g.pulling)+len(g.giving) == 0
			for _, s := range g.servers {
				seen.Members = append(seen.Members, planner.Member{Host: s.host.name, Voter: s.voter, Live: g.reaches(s), Stalled: 1000 * s.stalled})
			}
		}
		in.Groups = append(in.Groups, seen)
	}
	return in
}

func (w *world) drain(h *host) {
	leader := w.groups[0].leader
	if leader == nil || !leader.up {
		return
	}
	if _, d, err := planner.Drain(w.input(leader), h.name); err != nil {
		w.note("drain refused", err)
	} else {
		w.note("drain", h.name)
		w.apply(d)
	}
}

func (w *world) cancelDrain() {
	leader := w.groups[0].leader
	draining := w.state.Layout().Draining
	if leader == nil || !leader.up || len(draining) == 0 {
		return
	}
	if _, d, err := planner.CancelDrain(w.input(leader), draining[0]); err == nil {
		w.note("drain cancelled", draining[0])
		w.apply(d)
	}
}

// judge holds a decision to the planner's limits.
func (w *world) judge(in planner.Input, d layout.Decision) {
	w.note("decision", d.Layout.Groups, d.Layout.Leaving, d.Moves, w.plan.Steps)
	if in.Layout.Paused || !slices.ContainsFunc(w.hosts, func(h *host) bool { return h.Auto }) {
		w.fail("IDLE: a decision while paused, or with explicit roles alone")
	}
	for _, h := range w.hosts {
		w.judgeHost(h, in.Layout, d.Layout)
	}
	for gid, before := range in.Layout.Groups {
		lost := func(name string) bool { return in.Removed[in.Layout.Hosts[name].ID] }
		if after, planned := d.Layout.Groups[gid]; planned && len(after) < min(len(before), w.wanted(gid)) && !slices.ContainsFunc(before, lost) {
			w.fail("MAJORITY: group %d goes from %v to %v", gid, before, after)
		}
	}
	w.judgeSets(in, d)
	for _, m := range d.Moves {
		w.note("shards moved")
		if w.memory.Leveling {
			w.note("moved for load")
		}
		if to := w.groups[m.To]; to.leader == nil || len(to.pulling) > 0 || slices.Contains(in.Layout.Leaving, m.To) {
			w.fail("LIMIT: shard %d is sent to group %d, which is not ready", m.Shard, m.To)
		}
	}
}

func (w *world) judgeHost(h *host, before, after layout.Layout) {
	assigned, added, snapshots := 0, 0, 0
	for _, gid := range after.Assigned(h.name) {
		g := w.groups[gid]
		member := g != nil && g.count(func(s *server) bool { return s.host == h }) > 0
		if gid == 0 || !h.Auto {
			continue
		}
		if assigned++; slices.Contains(before.Groups[gid], h.name) || member || h.replicas[gid] != nil && before.Groups[gid] == nil {
			continue
		}
		if added++; g != nil {
			snapshots++
			if owned := w.bytesOf(gid, w.state.Newest().Owners); w.free(h) < diskspace.ForCopy(owned) {
				w.fail("LIMIT: %s would refuse the %d bytes of group %d", h.name, owned, gid)
			}
		}
	}
	if added > 0 && (!h.up || w.short(h) || assigned > h.MaxReplicas || snapshots > 1 || slices.Contains(before.Draining, h.name)) {
		w.fail("LIMIT: %s (up %t, short %t) gets %d more replicas, %d by snapshot, and has %d", h.name, h.up, w.short(h), added, snapshots, assigned)
	}
}
