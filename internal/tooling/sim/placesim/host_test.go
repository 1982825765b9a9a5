package placesim

import (
	"fmt"
	"maps"
	"slices"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
)

type host struct {
	name string
	layout.Host
	up, dead bool
	side     int // of a partition
	disk     disk
	slow     int // ticks, at most, for which it acts on old news

	replicas map[shard.GID]*replica
	layout   layout.Layout        // as last fetched
	fetchAt  int64                // when it fetches the layout again
	offers   map[shard.GID]string // its last report: server ids
}

type replica struct {
	server string
	epoch  uint64
	closed bool
	filled bool // it has its group's data

	answer *layout.Membership // on its way from the leader
	due    int64
}

func (w *world) newID() string {
	w.ids++
	return fmt.Sprint("n", w.ids)
}

func (w *world) join() *host {
	h := &host{name: fmt.Sprintf("h%02d", len(w.hosts)), up: true, slow: []int{1, 3, 30}[w.rng.IntN(3)], replicas: map[shard.GID]*replica{}}
	h.Host = layout.Host{ID: w.newID(), Auto: true, Weight: []float64{1, 1, 1, 2}[w.rng.IntN(4)], MaxReplicas: w.maxReplicas}
	h.disk = w.newDisk()
	if w.zones > 0 {
		h.Zone = fmt.Sprint("z", (len(w.hosts)+w.rng.IntN(4)/3)%w.zones)
	}
	w.schedule(h)
	w.hosts = append(w.hosts, h)
	return h
}

// schedule puts a host that is about to start on any machine of its zone, as Kubernetes may.
func (w *world) schedule(h *host) {
	if w.machines == 0 {
		return
	}
	machine := fmt.Sprint(h.Zone, "m", w.rng.IntN(w.machines))
	if h.Machine != "" && h.Machine != machine {
		w.note("other machine", h.name, machine)
	}
	h.Machine = machine
}

// checkMachines fails if one machine has most of a group's voters, and another in its zone could take one.
func (w *world) checkMachines(gid shard.GID, g *group) {
	on := func(h *host) int { return g.count(func(s *server) bool { return s.host.Machine == h.Machine }) }
	for _, s := range g.servers {
		if w.machines == 0 || on(s.host) <= max(1, len(g.servers)-2) {
			continue
		}
		for _, h := range w.hosts {
			if h.up && h.Auto && len(h.replicas) < w.maxReplicas && h.Zone == s.host.Zone && on(h) == 0 {
				w.fail("MACHINES: group %d rests with %d voters on %s although %s has room", gid, on(s.host), s.host.Machine, h.Machine)
			}
		}
	}
}

// crash stops a host. Its restart opens every replica on its disk.
func (w *world) crash(h *host) {
	h.up, h.layout, h.fetchAt = false, layout.Layout{}, 0
	for _, r := range h.replicas {
		r.closed, r.answer = false, nil
	}
}

func (w *world) wipe(h *host) {
	w.crash(h)
	h.ID, h.replicas, h.offers = w.newID(), map[shard.GID]*replica{}, nil
}

func (h *host) reaches(other *host) bool {
	return h.up && other != nil && other.up && h.side == other.side
}

func (w *world) open(h *host, gid shard.GID) {
	if h.replicas[gid] == nil {
		h.replicas[gid], w.changed = &replica{server: h.ID + "/" + w.newID()}, w.now
	}
}

func (w *world) delay(h *host) int64 {
	if w.quiet {
		return w.now + 1
	}
	return w.now + 1 + int64(w.rng.IntN(h.slow))
}

func (w *world) runHost(h *host) {
	if w.now%5 == 0 {
		h.disk.garbage = 0
	}
	if w.now >= h.fetchAt && h.reaches(w.groups[0].leader) {
		h.layout, h.fetchAt = w.state.Layout(), w.delay(h)
	}
	roles := h.Roles
	if h.Auto {
		roles = h.layout.Assigned(h.name)
	}
	for _, gid := range roles {
		w.open(h, gid)
	}
	for _, gid := range slices.Sorted(maps.Keys(h.replicas)) {
		if h.Auto {
			w.dispose(h, gid, h.replicas[gid])
		}
	}
	if w.quiet || w.chance(50) {
		h.offers = map[shard.GID]string{}
		for gid, r := range h.replicas {
			if !r.closed {
				h.offers[gid] = r.server
			}
		}
	}
}

// dispose asks the leader about a replica, and acts when the answer has arrived.
func (w *world) dispose(h *host, gid shard.GID, r *replica) {
	g := w.groups[gid]
	if r.answer == nil && g != nil && h.reaches(g.leader) && h.layout.Unassigned(h.name, gid) {
		r.answer, r.due = &layout.Membership{GID: gid, Epoch: 1, Voters: w.wanted(gid)}, w.delay(h)
		for _, s := range g.servers {
			r.answer.Servers = append(r.answer.Servers, layout.Server{ID: s.id, Host: s.host.name, Voter: s.voter})
		}
	}
	if r.answer != nil && w.now < r.due {
		return
	}
	disposal := h.layout.Dispose(layout.Replica{Host: h.name, GID: gid, Server: r.server, Epoch: r.epoch, Closed: r.closed}, r.answer)
	if r.closed && disposal == layout.Keep {
		w.note("replica reopened", h.name, gid)
	}
	r.answer, r.closed = nil, disposal != layout.Keep
	if disposal == layout.Delete {
		if g != nil && g.count(func(s *server) bool { return s.id == r.server && s.voter }) > 0 && !h.layout.IsRetired(gid) {
			w.fail("DELETE: %s deletes a voter of group %d", h.name, gid)
		}
		w.note("replica deleted", h.name, gid)
		delete(h.replicas, gid)
		w.changed = w.now
	}
}
