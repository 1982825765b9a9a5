package rebalance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/ctrler/planner"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/base/wake"
	"shardkv/node/api"
)

// orderRetry is the pause before an order is sent again. Every order may be repeated.
const orderRetry = 200 * time.Millisecond

// order is what the operator wants of the planner.
type order struct {
	Drain  string // a host; "" sets Paused instead
	DryRun bool
	Paused bool
	Cancel bool `json:",omitempty"` // of the drain
}

type outcome struct {
	Steps   []planner.Step
	Refusal string
}

// Drain starts to empty a host, or only simulates that, and returns the plan.
func (s *Service) Drain(ctx context.Context, name string, dryRun bool) ([]planner.Step, error) {
	return s.send(ctx, order{Drain: name, DryRun: dryRun})
}

// CancelDrain keeps a host that is being drained, or only simulates that, and returns the plan.
func (s *Service) CancelDrain(ctx context.Context, name string, dryRun bool) ([]planner.Step, error) {
	return s.send(ctx, order{Drain: name, DryRun: dryRun, Cancel: true})
}

// Pause stops or starts the planner.
func (s *Service) Pause(ctx context.Context, paused bool) error {
	_, err := s.send(ctx, order{Paused: paused})
	return err
}

func (s *Service) send(ctx context.Context, o order) ([]planner.Step, error) {
	for sent := false; ; {
		out, err := askLeader(ctx, s, 0, orderCall, o)
		switch {
		case err == nil && out.Refusal != "":
			return nil, api.Refused("%s", out.Refusal)
		case err == nil:
			return out.Steps, nil
		case !o.DryRun && !errors.Is(err, errNoLeader):
			sent = true
		}
		if wake.Sleep(ctx, orderRetry) {
			continue
		}
		if sent {
			return nil, api.InDoubt("the ctrler's leader did not answer, and may have taken the command: see `shardkv status`; it is safe to run it again")
		}
		return nil, api.Unavailable("the ctrler has no leader that answers, nothing was changed: see `shardkv status`")
	}
}

func (s *Service) serveOrder(ctx context.Context, _ string, o order) (outcome, error) {
	for {
		c, r := s.leading()
		if c == nil {
			return outcome{}, errNoLeader
		}
		steps, d, err := s.simulate(ctx, c, r, o)
		if err != nil {
			return outcome{Refusal: err.Error()}, nil
		}
		if !o.DryRun {
			err = c.Decide(ctx, d)
		}
		if _, refused := errors.AsType[*placement.Refusal](err); refused && c.State().Layout().Num >= d.Layout.Num {
			continue // The planner has decided something meanwhile.
		} else if err != nil {
			return outcome{}, err
		}
		return outcome{Steps: steps}, nil
	}
}

// simulate returns the plan after an order and the decision that starts it, or a refusal.
func (s *Service) simulate(ctx context.Context, c *ctrler.Replica, r round, o order) ([]planner.Step, layout.Decision, error) {
	if o.Drain == "" {
		return nil, c.State().Layout().Pause(o.Paused), nil
	}
	r.loads = s.measure(ctx, r.loads)
	if o.Cancel {
		return planner.CancelDrain(s.input(c, r), o.Drain)
	}
	if gid := r.loads.unsized(s.cfg.Peers.Table()); gid != 0 {
		return nil, layout.Decision{}, fmt.Errorf("group %d has not said how much it stores: try again in a few seconds", gid)
	}
	return planner.Drain(s.input(c, r), o.Drain)
}
