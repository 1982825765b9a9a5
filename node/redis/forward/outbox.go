// Package forward carries chains of scripts to the leader of their keys.
// It knows no client connection. See internal/txn/DESIGN.md.
package forward

import (
	"context"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/transport"
	"shardkv/internal/txn"
	"shardkv/node/peers/peercall"
	"shardkv/node/router/coordinator"
)

const (
	// maxFlights is how many messages may be on their way for one key. Further chains would
	// only wait in the leader's queue, so they wait here and share the next message.
	maxFlights    = 2
	maxPerMessage = 24 // chains; their largest requests or results fit a message of the transport

	// A node that has not answered for heardFor is asked first whether it is there. A chain
	// that is sent to a silent node ends in -TIMEOUT, but one that stays can be refused for certain.
	heardFor     = 100 * time.Millisecond
	probeTimeout = 250 * time.Millisecond

	sentBackFor = 10 * time.Second
	maxScripts  = 4096 // of a byScript; beyond that all are forgotten
)

// Outbox sends forwarded chains.
type Outbox struct {
	network    peercall.Network
	timeout    time.Duration
	sentBack   byScript[time.Time]
	unconfined byScript[bool]

	mu     sync.Mutex
	routes map[route]*routeQueue
	heard  map[string]time.Time // by node
}

// NewOutbox takes the time for which a script may run.
func NewOutbox(network peercall.Network, timeout time.Duration) *Outbox {
	return &Outbox{network: network, timeout: timeout, routes: map[route]*routeQueue{}, heard: map[string]time.Time{}}
}

// route is a node and the first key of the chains for it.
type route struct {
	node string
	key  kv.Key
}

type routeQueue struct {
	flights int
	next    *message // nil if no chain waits
}

type message struct {
	requests [][]byte  // nil where the client has left
	expiry   time.Time // if it arrived later, its chains could still run when their clients' time is up
	sent     bool
	done     chan struct{} // closed once the rest is set
	answers  [][]byte
	err      error
}

// Ask returns the result of a request, or an error of coordinator.Forward. key is the chain's first.
func (o *Outbox) Ask(ctx context.Context, node string, key kv.Key, request []byte) ([]byte, error) {
	answer, err := o.exchange(ctx, route{node, key}, request)
	switch {
	case err != nil:
		return nil, err
	case len(answer) > 0 && answer[0] == Done:
		return answer[1:], nil
	case len(answer) > 0 && answer[0] == Overloaded:
		return nil, coordinator.ErrLeaderOverloaded
	case len(answer) > 0 && answer[0] == Unconfined:
		o.unconfined.set(string(answer[1:]), true)
	case len(answer) == 0 || answer[0] != Refused:
		return nil, txn.ErrInDoubt
	case len(answer) > 1:
		o.sentBack.set(string(answer[1:]), time.Now())
	}
	return nil, coordinator.ErrNotForwarded
}

// SentBack says whether a leader has lately found that a script must run at its client's node.
func (o *Outbox) SentBack(script string) bool {
	return time.Since(o.sentBack.get(script)) < sentBackFor
}

// Unconfined says whether a script is known to write outside the shards of its declared keys.
func (o *Outbox) Unconfined(script string) bool { return o.unconfined.get(script) }

// exchange returns the answer to a request. With coordinator.ErrNotForwarded it was not sent.
func (o *Outbox) exchange(ctx context.Context, to route, request []byte) ([]byte, error) {
	if !o.isThere(ctx, to.node) {
		return nil, coordinator.ErrNotForwarded
	}
	m, i := o.add(to, request)
	select {
	case <-m.done:
		if m.err != nil {
			return nil, m.err
		}
		return m.answers[i], nil
	case <-ctx.Done():
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if m.sent {
		return nil, ctx.Err()
	}
	m.requests[i] = nil
	return nil, coordinator.ErrNotForwarded
}

func (o *Outbox) isThere(ctx context.Context, node string) bool {
	o.mu.Lock()
	heard := o.heard[node]
	o.mu.Unlock()
	if time.Since(heard) < heardFor {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := o.call(ctx, node, nil)
	return err == nil
}

func (o *Outbox) call(ctx context.Context, node string, requests [][]byte) ([][]byte, error) {
	answers, err := forwardCall.Ask(ctx, o.network, node, requests)
	if err != nil {
		return nil, err
	}
	if len(answers) != len(requests) {
		return nil, txn.ErrInDoubt
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.heard[node] = time.Now()
	return answers, nil
}

// add returns the message that a request travels in, and its place there.
func (o *Outbox) add(to route, request []byte) (*message, int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.routes[to] == nil {
		o.routes[to] = new(routeQueue)
	}
	q := o.routes[to]
	if q.next == nil {
		q.next = &message{expiry: time.Now().Add(o.timeout), done: make(chan struct{})}
	}
	m := q.next
	m.requests = append(m.requests, request)
	o.dispatch(to, q)
	return m, len(m.requests) - 1
}

// dispatch sends the next message if it may go. The caller holds o.mu.
func (o *Outbox) dispatch(to route, q *routeQueue) {
	m := q.next
	if m == nil && q.flights == 0 {
		delete(o.routes, to)
	}
	if m == nil || q.flights >= maxFlights && len(m.requests) < maxPerMessage {
		return
	}
	q.next = nil
	q.flights++
	m.sent = true
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*o.timeout)
		defer cancel()
		m.answers, m.err = o.call(transport.WithExpiry(ctx, m.expiry), to.node, m.requests)
		close(m.done)
		o.mu.Lock()
		defer o.mu.Unlock()
		q.flights--
		o.dispatch(to, q)
	}()
}

// byScript holds a value for each name of a script. The zero value is empty.
type byScript[T any] struct {
	mu     sync.RWMutex
	values map[string]T
}

func (b *byScript[T]) get(name string) T {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.values[name]
}

func (b *byScript[T]) set(name string, value T) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.values == nil || len(b.values) == maxScripts {
		b.values = map[string]T{}
	}
	b.values[name] = value
}
