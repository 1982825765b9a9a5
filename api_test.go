package main

import (
	"context"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/group"
	"shardkv/node/api"
	"shardkv/node/peers"
	"shardkv/node/redis"
	"shardkv/store"
)

// Some released signatures name types of internal packages that have moved since. Other programs
// cannot import those, but they can use the values. The functions below do so without naming a
// type, and compile with release 0.4.0 too.

func _(r *ctrler.Replica, state *placement.State, evidence placement.Evidence) error {
	l := state.Layout()
	evidence.Layout = l.Next()
	_ = []any{l.Num, l.Groups, l.Hosts, l.Draining, l.Lost, l.Leaving, l.Retired, l.Paused, l.Filling, l.ByTraffic}
	_ = []any{l.Append, l.Dispose, l.Unassigned, l.Clone, l.Pause, l.Assigned, l.Automatic, l.IsRetired}
	d := zeroArgument(r.Decide)
	d.Layout = evidence.Layout
	_ = []any{d.Config, d.Moves, d.Leave, d.Remove, d.Adopt, d.Append}
	return r.Decide(context.Background(), d)
}

func zeroArgument[T any](func(context.Context, T) error) (zero T) { return zero }

func _(c ctrler.Config, g group.Config, p *peers.Peers) {
	g.Goal = c.Goal
	goal := g.Goal()
	_ = []any{goal.Voters, goal.Shrink, goal.ReplaceAfter, goal.Removed, goal.Hosts, goal.Pinned}
	var others group.Peers = p
	candidate := others.Candidates(1)[0]
	_ = []string{candidate.ID, candidate.Name}
}

func _(g group.Config, s store.Config, pinned *group.PinnedView, view *store.View) {
	s.MemTables = g.Shared.Memtables
	_ = []any{s.MemTables.Limit, g.Shared.LogCaches, g.Shared.Backlogs, g.Shared.Queues, g.Shared.Rings, g.Shared.Join, g.Shared.Leave}
	cost := pinned.Cost()
	_ = []any{cost == view.Cost(), cost.Size, cost.Held, cost.Deleted, cost.Obsolete}
}

func _(o api.Options, c redis.Config, s api.Status, v api.Verification) {
	o.Users = c.Users
	_ = []any{o.Users.Replace, o.Users.Anonymous, o.Users.Protected, o.Users.Authenticate}
	step := s.Plan[0]
	_ = []any{step.Kind, step.GID, step.From, step.To, step.Action, step.Reason, step.WaitsFor}
	_ = []any{v.Torn.Count, v.Torn.Keys, v.Torn.Unchecked}
}
