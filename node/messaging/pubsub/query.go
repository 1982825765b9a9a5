package pubsub

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/messaging/gaps"
	"shardkv/node/peers/peercall"
)

const announceTimeout = time.Second

// ErrTooMany says that a node's answer to a query passes transport.MaxMessage.
var ErrTooMany = errors.New("ERR a node has more than 8 MiB of such names: use a narrower pattern")

// ErrIncomplete says that a node which may have subscribers has not answered.
var ErrIncomplete = errors.New("TRYAGAIN a node that may have subscribers does not answer: see `shardkv status`")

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

// Subscribers counts the subscribers of each selected topic, at all nodes. It waits for
// silent ones until ctx ends, or until package presence lets it leave them out.
func (b *Broker) Subscribers(ctx context.Context, q Query) (map[string]int, error) {
	q.Names = slices.Compact(slices.Sorted(slices.Values(q.Names)))
	answers := map[string][]byte{}
	answered := func(node string) bool {
		_, ok := answers[node]
		return ok
	}
	for {
		more, err := b.query(ctx, slices.DeleteFunc(slices.Clone(b.peers()), answered), q)
		if err != nil {
			return nil, err
		}
		maps.Copy(answers, more)
		if b.Complete(answered) {
			break
		}
		if !wake.Sleep(ctx, retryPause) {
			return nil, ErrIncomplete
		}
	}
	counts := map[string]int{}
	b.index.each(q, func(name string, n int) { counts[name] = n })
	for _, answer := range answers {
		for r := wire.NewReader(answer); r.Err() == nil && r.Len() > 0; {
			name := r.String()
			counts[name] += int(r.Uvarint())
		}
	}
	return counts, nil
}

// query returns the answers of those nodes that give one.
func (b *Broker) query(ctx context.Context, nodes []string, q Query) (map[string][]byte, error) {
	var tooMany atomic.Bool
	answers := peercall.Gather(ctx, nodes, func(ctx context.Context, node string) ([]byte, error) {
		answer, err := queryCall.Ask(ctx, b.net, node, q)
		if _, refused := errors.AsType[*transport.RemoteError](err); refused {
			tooMany.Store(true)
		}
		return answer, err
	})
	if tooMany.Load() {
		return nil, ErrTooMany
	}
	return answers, nil
}

func (b *Broker) serveQuery(_ context.Context, from string, q Query) (answer []byte, err error) {
	b.roster.heard(from) // Its client may take a lock on this answer, before gossip tells of its return.
	b.index.each(q, func(name string, n int) {
		if len(answer) <= transport.MaxMessage { // the transport refuses a longer one
			answer = wire.AppendUvarints(wire.AppendString(answer, name), uint64(n))
		}
	})
	return answer, nil
}

// announce waits until the peers publish to this node. One that has just started may
// get its first subscriber before gossip has spread the news.
func (b *Broker) announce() {
	ctx, cancel := context.WithTimeout(b.ctx, announceTimeout)
	defer cancel()
	peercall.Gather(ctx, b.peers(), func(ctx context.Context, node string) (bool, error) {
		for {
			known, err := announceCall.Ask(ctx, b.net, node, peercall.None{})
			if err != nil || known || !wake.Sleep(ctx, retryPause) {
				return known, err
			}
		}
	})
	b.notices.mu.Lock()
	defer b.notices.mu.Unlock()
	b.notices.receiver.Begin()
}

func (b *Broker) serveAnnounce(_ context.Context, from string, _ peercall.None) (bool, error) {
	b.roster.heard(from)
	b.notices.mu.Lock()
	b.notices.witness.Forget(from)
	b.notices.mu.Unlock()
	listed := slices.Contains(b.peers(), from)
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.ctx.Err(); err != nil {
		return false, err
	}
	b.noteReturns([]string{from})
	o := b.outboxes[from]
	if o != nil {
		o.lost = gaps.Loss{} // The node has had no subscriber so far.
	}
	return listed && (o == nil || !o.lagging), nil
}
