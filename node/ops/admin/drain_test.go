package admin

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"shardkv/ctrler/planner"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/adminapi"
	"shardkv/internal/tooling/peertest"
)

// electingPlanner has no leader until a time. Its orders succeed, as those that wait for one do.
type electingPlanner struct {
	Planner
	elected time.Time
	orders  int
}

func (p *electingPlanner) Input(context.Context) (in planner.Input, err error) {
	if time.Now().Before(p.elected) {
		return in, errors.New("no leader")
	}
	for _, name := range []string{"a", "b", "c"} {
		in.Hosts = append(in.Hosts, planner.Host{Name: name, Host: layout.Host{Auto: true, Zone: "zone-" + name, Weight: 1}})
	}
	return in, nil
}

func (p *electingPlanner) Drain(context.Context, string, bool) ([]planner.Step, error) {
	p.orders++
	return nil, nil
}

func (p *electingPlanner) CancelDrain(ctx context.Context, name string, dryRun bool) ([]planner.Step, error) {
	return p.Drain(ctx, name, dryRun)
}

func TestDrainKeepsItsWarningsDuringAnElection(t *testing.T) {
	const budget = 5 * time.Second
	beforeReports(t, func(t *testing.T, _ *peertest.Cluster, a *Service) {
		for cancel, warning := range map[bool]string{false: "a is the last host in zone", true: "a is not being drained"} {
			drain := func(election time.Duration) (adminapi.Drain, int, error) {
				p := &electingPlanner{elected: time.Now().Add(election)}
				a.planner = p
				ctx, stop := context.WithTimeout(t.Context(), budget)
				defer stop()
				done, err := a.Drain(ctx, adminapi.DrainRequest{Node: "a", Cancel: cancel})
				return done, p.orders, err
			}
			done, orders, err := drain(time.Second)
			if err != nil || orders != 1 || !strings.Contains(strings.Join(done.Warnings, "\n"), warning) {
				t.Errorf("want %q; got %+v after %d orders: %v", warning, done, orders, err)
			}
			_, orders, err = drain(2 * budget)
			if err == nil || orders != 0 || !strings.Contains(err.Error(), "nothing was changed") {
				t.Errorf("without a leader, cancel=%v: %d orders: %v", cancel, orders, err)
			}
		}
	})
}
