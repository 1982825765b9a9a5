package placesim

import (
	"slices"

	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
)

type group struct {
	gid     shard.GID
	servers []*server // committed
	leader  *host     // nil: none
	planner reconcile.Planner
	config  uint64            // applied
	pulling map[int]shard.GID // shards that this config has yet to bring, and their donors
	giving  map[int]bool      // shards that it has yet to take away
}

type server struct {
	id      string
	host    *host
	voter   bool
	lag     int   // ticks until it has caught up
	stalled int64 // ticks for which it has refused its snapshot
}

func (s *server) replica(g *group) *replica {
	if r := s.host.replicas[g.gid]; r != nil && r.server == s.id {
		return r
	}
	return nil
}

func (s *server) answers(g *group, from *host) bool {
	r := s.replica(g)
	return r != nil && !r.closed && s.host.reaches(from)
}

func (g *group) reaches(s *server) bool { return s.answers(g, g.leader) }

func (g *group) count(is func(*server) bool) (n int) {
	for _, s := range g.servers {
		if is(s) {
			n++
		}
	}
	return n
}

func (g *group) majority(is func(*server) bool) bool {
	return 2*g.count(func(s *server) bool { return s.voter && is(s) }) > g.count(func(s *server) bool { return s.voter })
}

func (g *group) server(id string) *server {
	return g.servers[slices.IndexFunc(g.servers, func(s *server) bool { return s.id == id })]
}

func (g *group) depose() { g.leader = nil }

func (w *world) found(gid shard.GID, hosts []*host) {
	g := &group{gid: gid, config: w.state.Newest().Num, pulling: map[int]shard.GID{}, giving: map[int]bool{}}
	for _, h := range hosts {
		g.servers = append(g.servers, &server{id: h.replicas[gid].server, host: h, voter: true})
		h.replicas[gid].filled = true
	}
	w.groups[gid] = g
}

func (w *world) wanted(gid shard.GID) int {
	if gid == 0 {
		return 3
	}
	return w.voters
}

// elect keeps the leader if it can lead, and otherwise takes any voter that can.
func (w *world) elect(g *group, except *host) {
	var able []*host
	for _, s := range g.servers {
		if s.voter && s.host != except && s.answers(g, s.host) && g.majority(func(o *server) bool { return o.answers(g, s.host) }) {
			able = append(able, s.host)
		}
	}
	if slices.Contains(able, g.leader) {
		return
	}
	if g.leader, g.planner = nil, (reconcile.Planner{}); len(able) > 0 {
		g.leader = able[w.rng.IntN(len(able))]
	}
	if g.gid == 0 {
		w.forget()
	}
}

func (w *world) runGroup(g *group) {
	if w.elect(g, nil); g.leader == nil {
		return
	}
	var servers []reconcile.Server
	for _, s := range g.servers {
		if g.reaches(s) {
			w.replicate(g, s)
		}
		servers = append(servers, reconcile.Server{ID: s.id, Name: s.host.name, Voter: s.voter, Reachable: g.reaches(s), CaughtUp: s.lag == 0})
	}
	l := g.leader.layout
	goal := reconcile.Goal{Voters: w.wanted(g.gid), Shrink: true, ReplaceAfter: timing.ReplaceAfter, Removed: w.state.Hosts().Removed, Hosts: l.Groups[g.gid]}
	if l.Num < w.state.Layout().Num && (l.Num == 0 || w.chance(75)) { // Mostly, a leader knows that its layout is old.
		goal.Voters = 0
	}
	var candidates []reconcile.Candidate
	for _, h := range w.hosts {
		if id := h.offers[g.gid]; id != "" && (h.reaches(g.leader) || !w.quiet && w.chance(10)) {
			candidates = append(candidates, reconcile.Candidate{ID: id, Name: h.name})
		}
		if h.reaches(g.leader) && slices.Contains(h.Roles, g.gid) {
			goal.Pinned = append(goal.Pinned, h.name)
		}
	}
	if change := g.planner.Next(w.now*1000, servers, candidates, goal); change.Verb != reconcile.None {
		w.change(g, change, goal, candidates)
	}
}

// change commits a change of membership, and judges it.
func (w *world) change(g *group, c reconcile.Change, goal reconcile.Goal, candidates []reconcile.Candidate) {
	w.note("change", g.gid, c)
	w.changed = w.now
	live := func() int { return g.count(func(s *server) bool { return s.voter && g.reaches(s) }) }
	floor := min(live(), w.wanted(g.gid))
	if len(goal.Hosts) > 0 {
		floor = min(live(), len(goal.Hosts))
	}
	switch c.Verb {
	case reconcile.AddNonvoter:
		name := candidates[slices.IndexFunc(candidates, func(o reconcile.Candidate) bool { return o.ID == c.ID })].Name
		h := w.hosts[slices.IndexFunc(w.hosts, func(h *host) bool { return h.name == name })]
		g.servers = append(g.servers, &server{id: c.ID, host: h, lag: 1 + w.rng.IntN(6)})
	case reconcile.AddVoter, reconcile.Swap:
		s := g.server(c.ID)
		if s.voter = true; s.lag > 0 || !g.reaches(s) || !g.majority(g.reaches) {
			w.fail("MAJORITY: group %d promotes %s, which cannot vote", g.gid, s.host.name)
		}
		if c.Verb == reconcile.Swap && !w.quiet && w.chance(30) {
			w.note("swap interrupted")
			defer g.depose()
		} else if c.Verb == reconcile.Swap {
			w.note("swap")
			w.demote(g, g.server(c.Old), false)
		}
	case reconcile.Demote, reconcile.Remove:
		w.demote(g, g.server(c.ID), c.Verb == reconcile.Remove)
	}
	if g.leader == nil || !g.majority(g.reaches) || live() < floor {
		w.fail("MAJORITY: %v leaves group %d with %d live voters", c, g.gid, live())
	}
}

// demote takes a server's vote. A leader hands over instead, and its successor goes on.
func (w *world) demote(g *group, s *server, remove bool) {
	switch {
	case s.voter && s.host == g.leader && g.reaches(s):
		w.note("handover")
		w.elect(g, s.host)
	case remove:
		g.servers = slices.DeleteFunc(g.servers, func(o *server) bool { return o == s })
	default:
		s.voter = false
	}
}

// moveShards lets each group take the next config once its moves are done, and pull.
func (w *world) moveShards() {
	for _, gid := range w.gids()[1:] {
		g := w.groups[gid]
		if g.leader == nil {
			continue
		}
		if len(g.pulling)+len(g.giving) == 0 && g.config < w.state.Newest().Num {
			before, after := w.configs[g.config].Owners, w.configs[g.config+1].Owners
			g.config++
			for id := range after {
				switch {
				case after[id] == gid && before[id] == 0:
					w.holder[id] = gid
				case after[id] == gid && before[id] != gid:
					g.pulling[id] = before[id]
				case after[id] != gid && before[id] == gid:
					g.giving[id] = true
				}
			}
		}
		if len(g.pulling) == 0 || w.refusesData(g) {
			continue
		}
		for id := range w.holder {
			from, pulls := g.pulling[id]
			if donor := w.groups[from]; pulls && donor.giving[id] && donor.config == g.config && g.leader.reaches(donor.leader) && (w.quiet || w.chance(70)) {
				w.holder[id], w.changed = gid, w.now
				for _, s := range donor.servers {
					s.host.disk.garbage += w.loads[id].Bytes
				}
				delete(g.pulling, id)
				delete(donor.giving, id)
			}
		}
	}
}
