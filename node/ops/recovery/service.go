package recovery

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/internal/base/wake"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/api"
	"shardkv/node/local/datadir"
	"shardkv/node/local/supervisor"
	"shardkv/node/peers"
	"shardkv/node/peers/peercall"
)

const (
	pollInterval = 100 * time.Millisecond
	// electionTimeout is enough to notice that a leader is gone, or to elect one.
	electionTimeout = 5 * time.Second
)

// Service is one node's api.Recoverer.
type Service struct {
	Dir      *datadir.Dir
	Net      *transport.Transport
	Peers    *peers.Peers
	Replicas *supervisor.Supervisor
	Users    func() settings.Users // this node's copy
	Log      *slog.Logger

	calls   peercall.Network
	running sync.Mutex // one recovery at a time
}

// Start makes the service answer other nodes, and fence when the node learns of a recovery.
func (s *Service) Start() {
	s.Dir.Recoveries.Fence = s.fence
	s.calls = peercall.WithLoopback(s.Dir.Node(), s.Net)
	surveyCall.Handle(s.calls, handler(s.describe))
	recoverCall.Handle(s.calls, handler(s.recoverHere))
}

func (s *Service) fence(gid shard.GID, old, next datadir.Recovery) error {
	s.Log.Warn("a Raft group was recovered or abandoned", "group", gid, "generation", next.Generation, "survivor", next.Survivor)
	s.Net.Disconnect()
	s.Replicas.Fence(gid, next)
	if next.Generation != old.Generation+1 {
		next.Config = 0 // A recovery that this node missed may have kept fewer.
	}
	return s.Peers.Recovered(gid, next.Config)
}

// nextRecovery numbers a new recovery. A survey has merged the others' records before.
func (s *Service) nextRecovery(gid shard.GID, epoch uint64, survivor string) datadir.Recovery {
	last := max(s.Dir.Recoveries.Get(gid).Generation, s.Peers.Registry().Groups[gid].Generation)
	return datadir.Recovery{Epoch: epoch, Generation: last + 1, Time: time.Now().UnixMilli(), Survivor: survivor}
}

func (s *Service) requireJoined() error {
	if !s.Peers.Joined() {
		return api.ErrNotJoined
	}
	return nil
}

// leaderless returns a survey in which a group has no leader and cannot elect one.
func (s *Service) leaderless(ctx context.Context, gid shard.GID) (survey, error) {
	for start := time.Now(); ; {
		v := s.survey(ctx)
		list, late := v.of(gid), time.Since(start) > electionTimeout
		switch _, majority := list.silent(); {
		case !list.led() && !majority:
			// A replica that is being opened may restore the majority.
			if late || len(v.closed(gid, 0)) == 0 || !wake.Sleep(ctx, pollInterval) {
				return v, ctx.Err()
			}
		case list.led() && (majority || late):
			note := ""
			if from := s.Dir.Recoveries.Get(gid).Survivor; from != "" {
				note = " (its recovery from " + s.name(from) + " is complete)"
			}
			return nil, api.Refused("%s has a leader%s, nothing was changed: see `shardkv status`", api.GroupName(gid), note)
		case late || !wake.Sleep(ctx, pollInterval):
			return nil, api.Refused("a majority of %s runs and can elect a leader, nothing was changed: see `shardkv status`", api.GroupName(gid))
		}
	}
}

// name returns the name of a node, given its id or that of one of its servers.
func (s *Service) name(id string) string { return s.Peers.Name(shard.NodeOf(id)) }

// LoggedNames returns the names in this node's ctrler log, by node id. After a
// restart without a leader, nothing else has those of dead nodes.
func (s *Service) LoggedNames(ctx context.Context) map[string]string {
	var logged placement.Rescue
	if c := s.Replicas.Ctrler(); c != nil {
		logged, _, _ = c.PlanRecovery(ctx, placement.Evidence{})
	}
	return logged.Names
}

func (s *Service) names(ctx context.Context, ids []string) []string {
	logged, names := s.LoggedNames(ctx), []string{}
	for _, id := range ids {
		names = append(names, cmp.Or(logged[shard.NodeOf(id)], s.name(id)))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

var (
	surveyCall  = peercall.New(transport.KindSurvey, peercall.JSON[question](), peercall.JSON[reply[answer]]())
	recoverCall = peercall.New(transport.KindRecover, peercall.JSON[api.RecoverRequest](), peercall.JSON[reply[api.Recovered]]())
)

// reply carries an api.Error with its status, of which the transport would keep only the text.
type reply[A any] struct {
	Answer A
	Error  *api.Error
}

func handler[Q, A any](serve func(context.Context, Q) (A, error)) func(context.Context, string, Q) (reply[A], error) {
	return func(ctx context.Context, _ string, q Q) (r reply[A], err error) {
		r.Answer, err = serve(ctx, q)
		if errors.As(err, &r.Error) {
			return r, nil
		}
		return r, err
	}
}

// call asks a node, and returns the error in its reply as its own.
func call[Q, A any](ctx context.Context, s *Service, node string, m peercall.Method[Q, reply[A]], q Q) (A, error) {
	r, err := m.Ask(ctx, s.calls, node, q)
	if r.Error != nil {
		err = r.Error
	}
	return r.Answer, err
}
