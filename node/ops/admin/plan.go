package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"shardkv/ctrler/planner"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/adminapi"
	"shardkv/internal/shard"
	"shardkv/node/api"
	"shardkv/node/peers/control"
	"shardkv/node/peers/hostinfo"
)

// Planner reaches the planner at the ctrler's leader; *rebalance.Service.
type Planner interface {
	Input(ctx context.Context) (planner.Input, error)
	Drain(ctx context.Context, name string, dryRun bool) ([]planner.Step, error)
	CancelDrain(ctx context.Context, name string, dryRun bool) ([]planner.Step, error)
	Pause(ctx context.Context, paused bool) error
	AutoVoters(gid shard.GID) int
}

// Rebalance stops or starts the planner.
func (a *Service) Rebalance(ctx context.Context, paused bool) error {
	if err := a.requireJoined(); err != nil {
		return err
	}
	return a.planner.Pause(ctx, paused)
}

func planSteps(steps []planner.Step) (list []adminapi.Step) {
	for _, s := range steps {
		list = append(list, adminapi.Step{
			Kind: string(s.Kind), GID: uint32(s.GID), From: s.From, To: s.To, Action: s.Action, Reason: s.Reason, WaitsFor: s.Waiting,
		})
	}
	return list
}

// planning is the planner's state as far as a status could learn it.
type planning struct {
	layout    layout.Layout
	input     planner.Input
	steps     []adminapi.Step
	warnings  []string
	replaceIn map[string]int64 // seconds, by host
}

// fetchPlan plans as the ctrler's leader does, on its input.
func (a *Service) fetchPlan(ctx context.Context) planning {
	p := planning{layout: a.peers.Registry().Layout}
	automatic := p.layout.Num > 0 || a.cfg.Roles.Auto
	for _, n := range a.peers.Table().Nodes {
		automatic = automatic || n.Report.Host.Auto
	}
	if !automatic {
		return p
	}
	in, err := a.planner.Input(ctx)
	if err != nil { // An empty plan would say that the cluster is at rest.
		p.steps = []adminapi.Step{{Kind: adminapi.Unknown, Action: "the plan is unknown", Reason: "the ctrler has no leader that answers", WaitsFor: "the ctrler"}}
		return p
	}
	plan := planner.Next(in)
	if slices.ContainsFunc(in.Hosts, func(h planner.Host) bool { return h.Auto }) && !slices.ContainsFunc(in.Hosts, func(h planner.Host) bool { return h.Seed }) {
		plan.Warnings = append(plan.Warnings, "no node that gossip.join names is up, so new hosts cannot join, and empty ones at those addresses would form a second cluster: list running nodes there, in every file")
	}
	return planning{in.Layout, in, planSteps(plan.Steps), plan.Warnings, replacements(in, plan.Memory)}
}

// addPlan puts the plan, and what the layout says of hosts and groups, into a status.
func (v view) addPlan(s *api.Status, p planning) {
	s.Plan, s.RebalancePaused, s.Warnings = p.steps, p.layout.Paused, append(s.Warnings, p.warnings...)
	s.Members = slices.DeleteFunc(s.Members, func(m api.Member) bool { return p.input.Removed[m.ID] })
	s.Groups = slices.DeleteFunc(s.Groups, func(g api.Group) bool { return p.layout.IsRetired(shard.GID(g.GID)) })
	for _, gid := range p.layout.Retired {
		s.Retired = append(s.Retired, uint32(gid))
	}
	for i, g := range s.Groups {
		s.Groups[i].Planned = p.layout.Groups[shard.GID(g.GID)] != nil
		s.Groups[i].Retiring = slices.Contains(p.layout.Leaving, shard.GID(g.GID))
	}
	s.Ctrler.Planned = p.layout.Groups[0] != nil
	for i := range s.Members {
		m := &s.Members[i]
		h := v.host(m.ID, p.layout.Hosts[m.Node])
		m.Zone, m.Weight, m.Auto, m.Draining = h.Zone, cmp.Or(h.Weight, 1), h.Auto, slices.Contains(p.layout.Draining, m.Node)
		m.Machine = h.Machine
		if !m.Alive {
			m.ReplaceIn = p.replaceIn[m.Node]
		}
		if m.Auto && !m.Alive {
			forgetReplaced(m, raftGroups(*s))
		}
	}
}

// host returns the newest that is known of a node's settings.
func (v view) host(id string, logged layout.Host) hostinfo.Host {
	if id == v.id.Node() {
		return hostinfo.Host{Auto: v.cfg.Roles.Auto, Zone: v.cfg.Zone, Machine: v.cfg.Machine, Weight: v.cfg.Weight}
	}
	return cmp.Or(v.reports[id].Host, v.peers.Table().Nodes[id].Report.Host, hostinfo.Host{Auto: logged.Auto, Zone: logged.Zone, Machine: logged.Machine, Weight: logged.Weight})
}

// forgetReplaced takes from a dead automatic node the groups that no longer count it.
func forgetReplaced(m *api.Member, groups []api.Group) {
	replaced := func(gid uint32) bool {
		return !slices.ContainsFunc(groups, func(g api.Group) bool { return g.GID == gid && (g.Leader == "" || hasServer(g, m.Node)) })
	}
	m.Ctrler, m.Groups = m.Ctrler && !replaced(0), slices.DeleteFunc(m.Groups, replaced)
}

// plannerWarnings warns of a change that the planner will undo.
func plannerWarnings(l layout.Layout, c control.Change) (warnings []string) {
	if c.Verb == control.Move && plans(l) {
		return []string{"the planner may move the shard again to even out the load, or back to those that it commits with: `shardkv rebalance pause` stops it"}
	}
	for _, gid := range c.GIDs {
		if c.Verb == control.Leave && onlyAutomatic(l, gid) {
			warnings = append(warnings, fmt.Sprintf("group %d is retired for good once it is empty, and the planner may create another: `shardkv node drain NAME` shrinks the cluster", gid))
		}
	}
	return warnings
}

func onlyAutomatic(l layout.Layout, gid shard.GID) bool {
	return l.Groups[gid] != nil && !slices.ContainsFunc(l.Groups[gid], func(name string) bool { return !l.Hosts[name].Auto })
}

// plans says whether the planner acts on this layout.
func plans(l layout.Layout) bool { return len(l.Groups) > 0 && !l.Paused }
