package clock

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"time"

	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/internal/wake"
	"shardkv/internal/wire"
	"shardkv/membership"
	"shardkv/node/peers"
)

const (
	syncEvery   = time.Second
	startPoll   = 50 * time.Millisecond
	joinTimeout = time.Second // after the start, for gossip to find other nodes
	askTimeout  = 400 * time.Millisecond
	maxAsked    = 8 // nodes in one comparison
)

// Service compares a node's steady clock with those of other nodes.
type Service struct {
	*Steady
	Self   string // this node's id
	Net    *transport.Transport
	Peers  *peers.Peers
	Gossip *membership.List
}

// Serve answers the other nodes.
func (s *Steady) Serve(net *transport.Transport) {
	net.Handle(transport.KindClock, func(context.Context, string, []byte) ([]byte, error) {
		r := s.read()
		return wire.AppendBool(binary.AppendVarint(nil, r.steady), r.confirmed), nil
	})
}

// Run waits until the cluster serves, and then watches the clock until ctx ends.
func (s *Service) Run(ctx context.Context, serving func() bool) {
	for !serving() {
		if !wake.Sleep(ctx, startPoll) {
			return
		}
	}
	before := suspended()
	s.Sync(ctx)
	for wake.Sleep(ctx, wake.Together(syncEvery)) {
		total := suspended()
		s.resume(total - before)
		before = total
		if r := s.read(); !r.confirmed || r.steady != r.wall {
			s.compare(s.askOthers(ctx))
		}
	}
}

// Sync takes the cluster's time over, unless this node has it already.
func (s *Service) Sync(ctx context.Context) {
	if s.use().confirmed {
		return
	}
	// A group's only voter may lead before gossip has found anybody.
	for len(s.others()) == 0 && len(s.Gossip.Unheard()) > 0 && time.Since(s.started) < joinTimeout {
		if !wake.Sleep(ctx, startPoll) {
			return
		}
	}
	s.compare(s.askOthers(ctx))
}

// others returns the ids of up to maxAsked other live nodes.
func (s *Service) others() (nodes []string) {
	for _, m := range s.Gossip.Members() {
		if m.Alive && m.Node != s.Self {
			nodes = append(nodes, m.Node)
		}
	}
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:min(len(nodes), maxAsked)]
}

// askOthers returns the other nodes' clocks as they are when it returns.
func (s *Service) askOthers(ctx context.Context) (samples []sample, asked int) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	nodes := s.others()
	start := time.Now()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, node := range nodes {
		wg.Go(func() {
			answer, err := s.ask(ctx, node)
			if err != nil || ctx.Err() != nil {
				return
			}
			answer.time -= time.Since(start).Milliseconds()
			mu.Lock()
			defer mu.Unlock()
			samples = append(samples, answer)
		})
	}
	wg.Wait()
	for i := range samples {
		samples[i].time += time.Since(start).Milliseconds()
	}
	return samples, len(nodes)
}

func (s *Service) ask(ctx context.Context, node string) (sample, error) {
	if s.Net.Version() < version.V4 {
		// Vitals do not say which clocks are confirmed, so all rank like this one.
		vitals, err := s.Peers.Vitals(ctx, node)
		return sample{vitals.Wall, s.read().confirmed}, err
	}
	answer, err := s.Net.Ask(ctx, node, transport.KindClock, nil)
	if err != nil {
		return sample{}, err
	}
	r := wire.NewReader(answer)
	return sample{r.Varint(), r.Bool()}, r.Close()
}
