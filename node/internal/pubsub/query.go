package pubsub

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/internal/peercall"
)

const queryTimeout = time.Second

// ErrTooMany says that a node's answer to a query passes transport.MaxMessage.
var ErrTooMany = errors.New("a node has more than 8 MiB of such names: use a narrower pattern")

// Query selects topics by their names or, without names, by a pattern.
type Query struct {
	Kind    Kind
	Names   []string
	Pattern string
}

func appendQuery(b []byte, q Query) []byte {
	b = wire.AppendUvarints(b, uint64(q.Kind))
	b = wire.AppendStrings(b, q.Names)
	return wire.AppendString(b, q.Pattern)
}

func readQuery(r *wire.Reader) Query { return Query{readKind(r), r.Strings(), r.String()} }

// Topics returns the number of channels or patterns that have a subscriber at this node.
func (b *Broker) Topics(k Kind) int {
	b.index.mu.RLock()
	defer b.index.mu.RUnlock()
	return len(b.index.topics[k])
}

// Subscribers counts the subscribers of each selected topic, at all nodes that answer.
func (b *Broker) Subscribers(q Query) (counts map[string]int, err error) {
	q.Names, counts = slices.Compact(slices.Sorted(slices.Values(q.Names))), map[string]int{}
	b.index.each(q, func(name string, n int) { counts[name] = n })
	var mu sync.Mutex
	b.eachPeer(func(ctx context.Context, node string) {
		answer, failure := queryCall.Ask(ctx, b.net, node, q)
		mu.Lock()
		defer mu.Unlock()
		if _, refused := errors.AsType[*transport.RemoteError](failure); refused {
			err = ErrTooMany
		}
		for r := wire.NewReader(answer); r.Err() == nil && r.Len() > 0; {
			name := r.String()
			counts[name] += int(r.Uvarint())
		}
	})
	return counts, err
}

func (b *Broker) serveQuery(_ context.Context, _ string, q Query) (answer []byte, err error) {
	b.index.each(q, func(name string, n int) {
		if len(answer) <= transport.MaxMessage { // the transport refuses a longer one
			answer = wire.AppendUvarints(wire.AppendString(answer, name), uint64(n))
		}
	})
	return answer, nil
}

// eachPeer runs call for all peers in parallel and waits.
func (b *Broker) eachPeer(call func(ctx context.Context, node string)) {
	ctx, cancel := context.WithTimeout(b.ctx, queryTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, node := range b.peers() {
		calls.Go(func() { call(ctx, node) })
	}
	calls.Wait()
}

// announce waits until the peers publish to this node. One that has just started may
// get its first subscriber before gossip has spread the news.
func (b *Broker) announce() {
	b.eachPeer(func(ctx context.Context, node string) {
		for {
			known, err := announceCall.Ask(ctx, b.net, node, peercall.None{})
			if err != nil || known || !wake.Sleep(ctx, retryPause) {
				return
			}
		}
	})
}

func (b *Broker) serveAnnounce(_ context.Context, from string, _ peercall.None) (bool, error) {
	listed := slices.Contains(b.peers(), from)
	b.mu.Lock()
	defer b.mu.Unlock()
	o := b.outboxes[from]
	return listed && (o == nil || !o.lagging), nil
}
