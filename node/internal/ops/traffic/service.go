package traffic

import (
	"bytes"
	"context"
	"encoding/gob"
	"slices"
	"sync"
	"time"

	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/api"
	"shardkv/node/peers"
)

const gatherTimeout = time.Second

// Network is the part of *transport.Transport that the service uses.
type Network interface {
	Handle(k transport.Kind, h transport.Handler)
	Ask(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error)
}

// Service is one node's api.Monitor.
type Service struct {
	self    string // node id
	tracker *Tracker
	net     Network
	table   func() *peers.Table
}

// NewService returns the service and has it answer the other nodes.
func NewService(self string, t *Tracker, net Network, table func() *peers.Table) *Service {
	net.Handle(transport.KindTraffic, func(_ context.Context, _ string, req []byte) ([]byte, error) {
		var b bytes.Buffer
		err := gob.NewEncoder(&b).Encode(t.report(time.Now(), wire.NewReader(req).Bool()))
		return b.Bytes(), err
	})
	return &Service{self, t, net, table}
}

// Traffic adds up the reports of all live nodes.
func (s *Service) Traffic(ctx context.Context, history bool) api.Traffic {
	table, now := s.table(), time.Now()
	reports, unanswered := s.gather(ctx, table, history)
	t := merge(reports, len(s.tracker.shards), table)
	t.History, t.Unanswered = mergeHistories(reports, now), unanswered
	return t
}

func (s *Service) gather(ctx context.Context, table *peers.Table, history bool) (reports []report, unanswered []string) {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for id, node := range table.Nodes {
		if !node.Alive && !node.Answers {
			continue
		}
		wg.Go(func() {
			r, err := s.ask(ctx, id, history)
			r.node = node.Name
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				unanswered = append(unanswered, node.Name)
			} else {
				reports = append(reports, r)
			}
		})
	}
	wg.Wait()
	slices.Sort(unanswered)
	return reports, unanswered
}

func (s *Service) ask(ctx context.Context, node string, history bool) (r report, err error) {
	if node == s.self {
		return s.tracker.report(time.Now(), history), nil
	}
	b, err := s.net.Ask(ctx, node, transport.KindTraffic, wire.AppendBool(nil, history))
	if err == nil {
		err = gob.NewDecoder(bytes.NewReader(b)).Decode(&r)
	}
	return r, err
}
