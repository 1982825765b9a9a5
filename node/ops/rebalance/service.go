package rebalance

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"shardkv/ctrler"
	"shardkv/ctrler/planner"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/base/wake"
	"shardkv/internal/diag"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/node/api"
	"shardkv/node/local/supervisor"
	"shardkv/node/peers"
	"shardkv/node/peers/peercall"
	"shardkv/node/router/commits"
)

const (
	planEvery     = time.Second
	busyEvery     = 250 * time.Millisecond // while a step is under way
	decideTimeout = 5 * time.Second
)

var errNoLeader = errors.New("no leader is known")

var (
	inputCall      = peercall.New(transport.KindPlannerInput, peercall.Empty, peercall.JSON[planner.Input]())
	orderCall      = peercall.New(transport.KindPlannerOrder, peercall.JSON[order](), peercall.JSON[outcome]())
	storedCall     = peercall.New(transport.KindStoredBytes, peercall.Wire(appendGID, shard.ReadGID), peercall.JSON[int64]())
	membershipCall = peercall.New(transport.KindMembership, peercall.Wire(appendGID, shard.ReadGID), peercall.JSON[*layout.Membership]())
)

func appendGID(b []byte, gid shard.GID) []byte { return binary.AppendUvarint(b, uint64(gid)) }

// Config is what a Service needs.
type Config struct {
	Self, Name string      // id and name of this node
	MinGroups  int         // this node's setting; the others report theirs
	MaxGroups  func() int  // likewise
	Colocate   func() bool // only that of the ctrler's leader counts
	Timing     planner.Timing
	Net        peercall.Network
	Peers      *peers.Peers
	Replicas   *supervisor.Supervisor
	Traffic    func(ctx context.Context, history bool) api.Traffic
	Log        *slog.Logger
}

// Service is one node's part in automatic placement.
type Service struct {
	cfg     Config
	commits commits.Sampler

	mu   sync.Mutex
	last round
}

// round is what the ctrler's leader keeps from one plan to the next.
type round struct {
	term   uint64
	memory planner.Memory
	loads  loads
	links  links
	writes writes
	auto   autoCounts
	begun  []planner.Step // under way
}

// New returns the service and has it answer the other nodes.
func New(c Config) *Service {
	c.Net = peercall.WithLoopback(c.Self, c.Net)
	s := &Service{cfg: c}
	inputCall.Handle(c.Net, s.serveInput)
	orderCall.Handle(c.Net, s.serveOrder)
	membershipCall.Handle(c.Net, s.serveMembership)
	storedCall.Handle(c.Net, s.serveStored)
	linksCall.Handle(c.Net, s.serveLinks)
	totalsCall.Handle(c.Net, s.serveTotals)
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
	if c == nil || c.State().Version() < version.Floor || c.State().Layout().Num == 0 && !anyAutomatic(s.cfg.Peers.Table()) {
		return false
	}
	r.loads = s.measure(ctx, r.loads)
	r.links = s.collectLinks(ctx, r.links, c.State())
	r.writes = s.collectWrites(ctx, r.writes)
	in := s.input(c, r)
	r.auto = resolveAuto(in, s.cfg.Peers.Table())
	plan := planner.Next(in)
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
			diag.Record(s.cfg.Log, diag.Move, "the planner has decided: %s (%s)", step.Action, step.Reason)
		}
	}
	return true
}

// Input returns what the planner at the ctrler's leader would be given now.
func (s *Service) Input(ctx context.Context) (planner.Input, error) {
	return askLeader(ctx, s, 0, inputCall, peercall.None{})
}

func (s *Service) serveInput(context.Context, string, peercall.None) (planner.Input, error) {
	c, r := s.leading()
	if c == nil {
		return planner.Input{}, errNoLeader
	}
	return s.input(c, r), nil
}

// askLeader calls the leader of a Raft group once.
func askLeader[Q, A any](ctx context.Context, s *Service, gid shard.GID, m peercall.Method[Q, A], request Q) (answer A, err error) {
	if leader := s.cfg.Peers.Table().Leaders[gid]; leader == "" {
		err = errNoLeader
	} else {
		answer, err = m.Ask(ctx, s.cfg.Net, leader, request)
	}
	if err != nil {
		return answer, fmt.Errorf("asking the leader of %s: %w", api.GroupName(gid), err)
	}
	return answer, nil
}
