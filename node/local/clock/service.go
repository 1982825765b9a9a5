package clock

import (
	"cmp"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/membership"
	"shardkv/node/peers"
	"shardkv/node/peers/peercall"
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

var clockCall = peercall.New(transport.KindClock, peercall.Empty, peercall.Wire(appendSample, readSample))

func appendSample(b []byte, s sample) []byte {
	return wire.AppendBool(binary.AppendVarint(b, s.time), s.confirmed)
}

func readSample(r *wire.Reader) sample { return sample{r.Varint(), r.Bool()} }

// Serve answers the other nodes.
func (s *Steady) Serve(net peercall.Network) {
	clockCall.Handle(net, func(context.Context, string, peercall.None) (sample, error) {
		r := s.read()
		return sample{r.steady, r.confirmed}, nil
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
		s.noteLag(s.clusterOffset())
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
	answers := peercall.Gather(ctx, nodes, func(ctx context.Context, node string) (sample, error) {
		answer, err := clockCall.Ask(ctx, s.Net, node, peercall.None{})
		answer.time -= time.Since(start).Milliseconds()
		return answer, cmp.Or(err, ctx.Err())
	})
	for _, answer := range answers {
		answer.time += time.Since(start).Milliseconds()
		samples = append(samples, answer)
	}
	return samples, len(nodes)
}
