package planner

import (
	"errors"
	"fmt"
	"slices"

	"shardkv/ctrler/planner/layout"
)

// Drain simulates emptying a host. It returns the steps and the decision that starts
// them, or one line that says why they could not finish. It may be repeated.
func Drain(in Input, name string) ([]Step, layout.Decision, error) {
	d := layout.Decision{Layout: in.Layout.Next()}
	d.Layout.Draining = slices.Compact(slices.Sorted(slices.Values(append(d.Layout.Draining, name))))
	in.Layout = d.Layout
	c := newCluster(in)
	h := c.byName[name]
	switch {
	case h == nil || h.removed && !c.uses(h):
		return nil, layout.Decision{}, fmt.Errorf("there is no node %q: see `shardkv status`", name)
	case !h.Auto:
		return nil, layout.Decision{}, fmt.Errorf("%s has explicit roles: restart it with roles.auto, or use `shardkv node leave`", name)
	case in.Layout.Paused:
		return nil, layout.Decision{}, errors.New(paused + ": run `shardkv rebalance resume` first")
	}
	c.aim()
	if why := c.undrainable(h); why != "" {
		return nil, layout.Decision{}, fmt.Errorf("%s cannot be drained: %s", name, why)
	}
	d.Layout.Hosts = c.describe()
	return c.schedule().Steps, d, nil
}

// CancelDrain returns the decision that keeps a host, and the steps that follow. It may be repeated.
// Steps that have begun finish, and the host then gets its share like a new one.
func CancelDrain(in Input, name string) ([]Step, layout.Decision, error) {
	host, known := in.Layout.Hosts[name]
	if !known || in.Removed[host.ID] {
		return nil, layout.Decision{}, fmt.Errorf("there is no node %q: `shardkv members` lists the names; if its drain has ended, start it with an empty data_dir", name)
	}
	in.Layout = in.Layout.Next()
	in.Layout.Draining = slices.DeleteFunc(in.Layout.Draining, func(other string) bool { return other == name })
	return Next(in).Steps, layout.Decision{Layout: in.Layout}, nil
}

// DrainWarning says what a drain would cost the cluster's zones, or returns "".
func DrainWarning(in Input, name string) string {
	const enough = 3 // zones, for a majority to outlast any one
	c := newCluster(in)
	h := c.byName[name]
	if h == nil || h.Zone == "" {
		return ""
	}
	rest := filter(c.hosts, func(other *host) bool { return other != h && !other.gone && !other.draining })
	zones := len(byDomain(rest, (*host).zone))
	if zones >= enough || slices.ContainsFunc(rest, func(other *host) bool { return other.Zone == h.Zone }) {
		return ""
	}
	return fmt.Sprintf("%s is the last host in zone %s and leaves %s, too few to survive the loss of any one: add a host there", name, h.Zone, count(zones, "zone"))
}

// undrainable says what the drain of a host would wait for, other than time.
func (c *cluster) undrainable(h *host) string {
	for _, ch := range c.changes {
		if ch.from == h && ch.blocked != "" {
			return ch.group.name() + " would lose a voter: " + ch.blocked
		}
	}
	shards := slices.ContainsFunc(c.groups, func(g *group) bool { return g.leaving && g.shards > 0 })
	for _, g := range c.groups {
		if !slices.Contains(g.hosts, h) && !g.has(h, anyMember) && !slices.Contains(h.Holds, g.GID) && !(shards && g.joined) {
			continue
		}
		if g.formed && !g.Led && !(g.leaving && g.dormant()) {
			return g.name() + " has no leader: start its nodes first"
		}
		for _, other := range g.target {
			if !other.live && other != h && !g.leaving {
				return fmt.Sprintf("%s, which also holds %s, does not answer: start or drain it first", other.Name, g.name())
			}
		}
	}
	if shards {
		return c.overfull()
	}
	return ""
}

// overfull names a host that has no room for its part of the leaving groups' shards.
func (c *cluster) overfull() string {
	staying, total := filter(c.groups, (*group).stays), c.totalBytes()
	for _, h := range c.hosts {
		var held, later int64
		for _, g := range c.groups {
			if slices.Contains(g.hosts, h) && !g.leaving {
				held += g.bytes
			}
			if slices.Contains(g.target, h) && g.stays() {
				later += total / int64(len(staying))
			}
		}
		need := int64(c.diskRatio()*float64(max(later-held, 0))) + h.minFree()
		if h.live && later > 0 && (h.Short || later > held && need > h.Free) {
			return fmt.Sprintf("%s would need %s of free disk: make room or add a host", h.Name, size(need))
		}
	}
	return ""
}
