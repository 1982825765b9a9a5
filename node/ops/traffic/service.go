package traffic

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/api"
	"shardkv/node/peers/peercall"
	"shardkv/node/peers/topology"
)

const gatherTimeout = time.Second

// reportCall asks a node for its report, with or without the history.
var reportCall = peercall.New(transport.KindTraffic, peercall.Bool, peercall.Gob[report]())

// Service is one node's api.Monitor.
type Service struct {
	tracker *Tracker
	net     peercall.Network
	table   func() *topology.Table
	sets    func() [][]shard.ID // that the planner keeps together
}

// NewService returns the service and has it answer the other nodes.
func NewService(self string, t *Tracker, net peercall.Network, table func() *topology.Table, sets func() [][]shard.ID) *Service {
	net = peercall.WithLoopback(self, net)
	reportCall.Handle(net, func(_ context.Context, _ string, history bool) (report, error) {
		return t.report(time.Now(), history), nil
	})
	hourCall.Handle(net, func(context.Context, string, peercall.None) ([]second, error) { return t.lastHour(), nil })
	return &Service{t, net, table, sets}
}

// Traffic adds up the reports of all live nodes.
func (s *Service) Traffic(ctx context.Context, history bool) api.Traffic {
	table, now := s.table(), time.Now()
	reports, unanswered := s.gather(ctx, table, history)
	t := merge(reports, len(s.tracker.shards), table, s.sets())
	t.History, t.Unanswered = mergeHistories(reports, now, time.Second), unanswered
	return t
}

func (s *Service) gather(ctx context.Context, table *topology.Table, history bool) (reports []report, unanswered []string) {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	live := table.LiveNodes()
	answers := reportCall.AskAll(ctx, s.net, live, history)
	for _, id := range live {
		name := table.Nodes[id].Name
		if r, ok := answers[id]; ok {
			r.node = name
			reports = append(reports, r)
		} else {
			unanswered = append(unanswered, name)
		}
	}
	slices.Sort(unanswered)
	return reports, unanswered
}
