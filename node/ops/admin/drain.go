package admin

import (
	"context"
	"slices"
	"time"

	"shardkv/ctrler/planner"
	"shardkv/internal/adminapi"
	"shardkv/internal/base/wake"
	"shardkv/node/api"
)

const (
	// A new host serves clients before the ctrler's leader has its first report.
	firstReportWait = 3 * time.Second
	inputPoll       = 100 * time.Millisecond
)

// Drain starts to move all replicas off an automatic node, which may be repeated, or cancels that.
func (a *Service) Drain(ctx context.Context, r adminapi.DrainRequest) (adminapi.Drain, error) {
	if err := a.requireJoined(); err != nil {
		return adminapi.Drain{}, err
	}
	if r.Cancel {
		return a.cancelDrain(ctx, r)
	}
	done, err := a.startDrain(ctx, r)
	if err != nil && len(a.idsOf(r.Node)) > 0 && !a.isMember(r.Node) {
		return adminapi.Drain{Node: r.Node, Left: true}, nil
	}
	return done, err
}

func (a *Service) startDrain(ctx context.Context, r adminapi.DrainRequest) (adminapi.Drain, error) {
	in, err := a.awaitInput(ctx)
	deadline := time.Now().Add(firstReportWait)
	for err == nil && a.isMember(r.Node) && !knowsHost(in, r.Node) {
		if time.Now().After(deadline) || !wake.Sleep(ctx, inputPoll) {
			return adminapi.Drain{}, api.Unavailable("the planner has not heard from %s yet: try again in a few seconds, or use `shardkv node remove` if it is dead", r.Node)
		}
		in, err = a.awaitInput(ctx)
	}
	if err != nil {
		return adminapi.Drain{}, err
	}
	var warnings []string
	if a.peers.Registry().Layout.Hosts[r.Node].Seed {
		warnings = []string{"gossip.join names " + r.Node + ": list a host that stays instead, in every file"}
	}
	if w := planner.DrainWarning(in, r.Node); w != "" {
		warnings = append(warnings, w)
	}
	steps, err := a.planner.Drain(ctx, r.Node, r.DryRun)
	return adminapi.Drain{Node: r.Node, Plan: planSteps(steps), Warnings: warnings}, err
}

// awaitInput waits through an election of the ctrler. The order that follows does so too, and
// would otherwise succeed without its warnings.
func (a *Service) awaitInput(ctx context.Context) (planner.Input, error) {
	for {
		in, err := a.planner.Input(ctx)
		if err == nil {
			return in, nil
		}
		if !wake.Sleep(ctx, inputPoll) {
			return in, api.Unavailable("the ctrler has no leader that answers, nothing was changed: see `shardkv status`")
		}
	}
}

// isMember says whether this node knows a node of that name that has not been removed.
func (a *Service) isMember(name string) bool {
	removed := a.peers.Registry().Hosts.Removed
	return slices.ContainsFunc(a.idsOf(name), func(id string) bool { return !removed[id] })
}

func knowsHost(in planner.Input, name string) bool {
	_, logged := in.Layout.Hosts[name]
	return logged || slices.ContainsFunc(in.Hosts, func(h planner.Host) bool { return h.Name == name })
}

func (a *Service) cancelDrain(ctx context.Context, r adminapi.DrainRequest) (adminapi.Drain, error) {
	in, err := a.awaitInput(ctx)
	if err != nil {
		return adminapi.Drain{}, err
	}
	// A cancel may be repeated, so the name of the wrong host gets only a warning.
	var warnings []string
	if knowsHost(in, r.Node) && !slices.Contains(in.Layout.Draining, r.Node) {
		warnings = []string{r.Node + " is not being drained: `shardkv status` shows the plan"}
	}
	steps, err := a.planner.CancelDrain(ctx, r.Node, r.DryRun)
	return adminapi.Drain{Node: r.Node, Plan: planSteps(steps), Warnings: warnings}, err
}
