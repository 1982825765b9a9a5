package planner

import (
	"cmp"
	"fmt"
	"slices"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
)

var (
	// Shards move for load once a host or a group has stayed beyond loadStart, until all are within loadStop.
	loadStart, loadStop = tolerance{0.15, 0.35}, tolerance{0.10, 0.10}
	// Each shard that moves is copied to all voters, so a change of hosts settles for less.
	fillStop = tolerance{0.12, 0.30}
)

// shardMove is one shard that the next config should move.
type shardMove struct {
	id       shard.ID
	from, to *group
	reason   string
	named    bool // its step lists the shards, and does not just count them
}

// batch is how many shards one config moves. The last set may exceed it.
func (c *cluster) batch() int {
	if c.forecast {
		return len(c.in.Config.Owners)
	}
	return max(8, len(c.in.Config.Owners)/64)
}

// planShards returns the next moves: out of leaving groups, else to gather sets, else to fill groups
// after the hosts have changed, else for load that has stayed uneven.
func (c *cluster) planShards() []shardMove {
	c.sets = c.chooseSets()
	l, m := c.in.Layout, &c.memory
	leaving := slices.ContainsFunc(c.groups, func(g *group) bool { return g.leaving && g.shards > 0 })
	if c.in.Ring || !c.measured() || !slices.ContainsFunc(c.groups, func(g *group) bool { return g.stays() && g.joined }) {
		m.Uneven, m.Leveling = false, false
		return nil
	}
	if !leaving {
		if moves := c.gather(); len(moves) > 0 {
			return moves
		}
	}
	if leaving || l.Filling || slices.ContainsFunc(c.changes, func(ch change) bool { return ch.kind == CreateGroup }) {
		m.Uneven, m.Leveling = false, false
		if leaving {
			return c.evacuate()
		}
		return c.newBalance(c.sets, l.ByTraffic, fillStop).level("the hosts have changed", l.ByTraffic)
	}
	uneven := c.newBalance(c.sets, true, loadStart).uneven()
	if uneven && !m.Uneven {
		m.UnevenSince = c.in.Now
	}
	m.Uneven = uneven
	if !m.Leveling && (!uneven || c.in.Now-m.UnevenSince < c.in.Timing.Uneven) {
		return nil
	}
	moves := c.newBalance(c.sets, true, loadStop).level("bytes or traffic have stayed uneven", true)
	if m.Leveling = len(moves) > 0 || m.Leveling && c.unsettled() != ""; !m.Leveling {
		m.Uneven = false // What cannot be evened out has to last again before another try.
	}
	return moves
}

// evacuate returns the next moves out of leaving groups. It parts a set only if no group has room for it.
func (c *cluster) evacuate() []shardMove {
	b := c.newBalance(c.sets, c.in.Layout.ByTraffic, fillStop)
	moves, stuck := b.evacuate()
	if stuck != nil {
		b = c.newBalance(nil, c.in.Layout.ByTraffic, fillStop)
		moves, stuck = b.evacuate()
	}
	if stuck != nil {
		c.noRoom = b.full
		c.warnings = append(c.warnings, "no group has the disk space for the shards of "+stuck.name()+": make room or add a host")
	}
	return moves
}

func (c *cluster) measured() bool { return len(c.in.Shards) == len(c.in.Config.Owners) }

// unsettled says why no config is made now. The sizes of moving shards are not known,
// and a group takes no config while it has an unfinished move.
func (c *cluster) unsettled() string {
	for _, g := range c.groups {
		switch {
		case !g.joined:
		case !g.Led:
			return g.name() + " has no leader"
		case !g.Settled:
			return "the moves of " + g.name() + " are not done"
		}
	}
	return ""
}

// moveShards puts the moves that can start into the decision, and lets empty groups
// leave. It returns what moving replicas to even out hosts should wait for.
func (s *scheduler) moveShards(moves []shardMove) (filling string) {
	d, wait := &s.decision, s.unsettled()
	if s.in.Layout.Paused {
		wait = paused
	}
	for len(moves) > 0 {
		m := moves[0]
		same := func(o shardMove) bool { return o.from == m.from && o.to == m.to && o.reason == m.reason }
		step := Step{Kind: MoveShards, GID: m.to.GID, Reason: m.reason, Waiting: cmp.Or(wait, s.shardObstacle(m))}
		step.Action = fmt.Sprintf("move %s from %s to %s", movedShards(filter(moves, same)), m.from.name(), m.to.name())
		for _, m := range filter(moves, same) {
			step.Bytes += s.load(int(m.id)).Bytes
		}
		s.steps = append(s.steps, step)
		if step.Waiting == "" {
			d.Moves = append(d.Moves, apply(filter(moves, same), func(m shardMove) layout.Move { return layout.Move{Shard: m.id, To: m.to.GID} })...)
			d.Layout.ByTraffic = d.Layout.ByTraffic || s.memory.Leveling
		}
		if !m.from.leaving && !s.memory.Leveling {
			filling = "shards move first"
		}
		moves = slices.DeleteFunc(moves, same)
	}
	takers := filter(s.groups, func(g *group) bool { return g.stays() && g.joined })
	for _, g := range s.groups {
		// The ring places shards when a group leaves, so the others must be able to take them.
		ring := s.in.Ring && wait == "" && !slices.ContainsFunc(takers, func(g *group) bool { return s.unready(g) != "" })
		if g.leaving && g.joined && len(takers) > 0 && (g.shards == 0 || ring) {
			d.Leave = append(d.Leave, g.GID)
		}
		if s.coming(g) && g.known {
			filling = "shards move first"
		}
	}
	if !s.in.Layout.Filling {
		return filling
	}
	// A host that has enough space left simply stays below its share.
	if h := s.noRoom.host; h != nil && (h.low() || s.reclaiming() > 0) {
		wait = cmp.Or(wait, s.noRoom.String())
	}
	switch {
	case s.in.Ring || len(s.steps) == 0 && wait == "" && (s.measured() || len(takers) == 0):
		d.Layout.Filling = len(s.changes) > 0 && !s.in.Ring
	case wait != "" && len(s.steps) == 0 && wait != paused:
		s.steps = append(s.steps, Step{Kind: MoveShards, Action: "even out the shards", Reason: "the hosts have changed", Waiting: wait})
	}
	return filling
}

// awaitsRepair says that one of the group's hosts is gone, and that no other is receiving a copy.
func (g *group) awaitsRepair() bool {
	gone := func(h *host) bool { return h.gone }
	arriving := g.arriving()
	return slices.ContainsFunc(g.hosts, gone) && len(filter(arriving, gone)) == len(arriving)
}

func (s *scheduler) shardObstacle(m shardMove) string {
	switch {
	case !m.to.joined:
		return m.to.name() + " has not joined yet"
	case !slices.Equal(s.next[m.to], m.to.hosts):
		return m.to.name() + " has a change under way"
	case m.from.leaving && m.to.awaitsRepair():
		return "" // Its repair may be waiting for the room that the leaving group takes.
	case m.from.leaving:
		return s.unready(m.to)
	case !slices.Equal(s.next[m.from], m.from.hosts):
		return m.from.name() + " has a change under way"
	}
	return cmp.Or(s.unstable(), s.unready(m.to), s.unready(m.from))
}
