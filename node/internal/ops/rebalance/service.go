package rebalance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"shardkv/ctrler"
	"shardkv/internal/layout"
	"shardkv/internal/planner"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/internal/wake"
	"shardkv/node/api"
	"shardkv/node/internal/local/supervisor"
	"shardkv/node/peers"
)

const (
	planEvery     = time.Second
	busyEvery     = 250 * time.Millisecond // while a step is under way
	decideTimeout = 5 * time.Second
)

var errNoLeader = errors.New("no leader is known")

// Config is what a Service needs.
type Config struct {
	Self, Name string // id and name of this node
	Timing     planner.Timing
	Net        *transport.Transport
	Peers      *peers.Peers
	Replicas   *supervisor.Supervisor
	Traffic    func(ctx context.Context, history bool) api.Traffic
	Log        *slog.Logger
}

// Service is one node's part in automatic placement.
type Service struct {
	cfg Config

	mu   sync.Mutex
	last round
}

// round is what the ctrler's leader keeps from one plan to the next.
type round struct {
	term   uint64
	memory planner.Memory
	loads  loads
	begun  []planner.Step // under way
}

// New returns the service and has it answer the other nodes.
func New(c Config) *Service {
	s := &Service{cfg: c}
	c.Net.Handle(transport.KindPlannerInput, s.serveInput)
	c.Net.Handle(transport.KindPlannerOrder, s.serveOrder)
	c.Net.Handle(transport.KindMembership, s.serveMembership)
	return s
}

// Run plans whenever this node leads the ctrler, until ctx ends.
func (s *Service) Run(ctx context.Context) {
	for pause := planEvery; wake.Sleep(ctx, wake.Together(pause)); {
		if pause = planEvery; s.plan(ctx) {
			pause = busyEvery
		}
	}
}

// leading returns the ctrler's replica and the last round of its term; nil unless this node leads.
func (s *Service) leading() (*ctrler.Replica, round) {
	c := s.cfg.Replicas.Ctrler()
	if c == nil {
		return nil, round{}
	}
	st := c.Status()
	if !st.Ready {
		return nil, round{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last.term != st.Term {
		return c, round{term: st.Term}
	}
	return c, s.last
}

// plan runs the planner once and says whether a step is under way.
func (s *Service) plan(ctx context.Context) (busy bool) {
	c, r := s.leading()
	if c == nil || c.State().Version() < version.V3 || c.State().Layout().Num == 0 && !anyAutomatic(s.cfg.Peers.Table()) {
		return false
	}
	r.loads = s.measure(ctx, r.loads)
	plan := planner.Next(s.input(c, r))
	begun := slices.DeleteFunc(plan.Steps, func(step planner.Step) bool { return step.Waiting != "" })
	if plan.Decision == nil || s.decide(ctx, c, *plan.Decision, begun, r.begun) {
		r.begun = begun
	}
	r.memory = plan.Memory
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = r
	return len(begun) > 0
}

// decide commits a decision, and logs the steps that begin with it.
func (s *Service) decide(ctx context.Context, c *ctrler.Replica, d layout.Decision, steps, before []planner.Step) bool {
	ctx, cancel := context.WithTimeout(ctx, decideTimeout)
	defer cancel()
	if err := c.Decide(ctx, d); err != nil {
		s.cfg.Log.Info("the planner's decision is not committed; it plans again", "layout", d.Layout.Num, "reason", err)
		return false
	}
	for _, step := range steps {
		if !slices.ContainsFunc(before, func(old planner.Step) bool { return old.Action == step.Action }) {
			s.cfg.Log.Info("the planner has decided", "layout", d.Layout.Num, "step", step.Action, "reason", step.Reason)
		}
	}
	return true
}

// Input returns what the planner at the ctrler's leader would be given now.
func (s *Service) Input(ctx context.Context) (in planner.Input, err error) {
	err = s.askLeader(ctx, 0, transport.KindPlannerInput, nil, s.serveInput, &in)
	return in, err
}

func (s *Service) serveInput(context.Context, string, []byte) ([]byte, error) {
	c, r := s.leading()
	if c == nil {
		return nil, errNoLeader
	}
	return json.Marshal(s.input(c, r))
}

// askLeader calls the leader of a Raft group once. here answers if that is this node.
func (s *Service) askLeader(ctx context.Context, gid shard.GID, k transport.Kind, req []byte, here transport.Handler, answer any) (err error) {
	var b []byte
	switch leader := s.cfg.Peers.Table().Leaders[gid]; leader {
	case "":
		err = errNoLeader
	case s.cfg.Self:
		b, err = here(ctx, leader, req)
	default:
		b, err = s.cfg.Net.Ask(ctx, leader, k, req)
	}
	if err != nil {
		return fmt.Errorf("asking the leader of %s: %w", api.GroupName(gid), err)
	}
	return json.Unmarshal(b, answer)
}
