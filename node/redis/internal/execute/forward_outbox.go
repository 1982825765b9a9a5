package execute

import (
	"context"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/internal/coordinator"
	"shardkv/node/internal/peercall"
)

const (
	// forwardFlights is how many messages may be on their way for one key. Further chains would
	// only wait in the leader's queue, so they wait here and share the next message.
	forwardFlights = 2
	maxPerMessage  = 24 // chains; their largest requests or results fit a message of the transport

	// A node that has not answered for heardFor is asked first whether it is there. A chain
	// that is sent to a silent node ends in -TIMEOUT, but one that stays can be refused for certain.
	heardFor     = 100 * time.Millisecond
	probeTimeout = 250 * time.Millisecond
)

// outbox sends forwarded chains. The zero value is empty.
type outbox struct {
	mu     sync.Mutex
	routes map[route]*routeQueue
	heard  map[string]time.Time // by node
}

// route is a node and the first key of the chains for it.
type route struct {
	node string
	key  kv.Key
}

type routeQueue struct {
	flights int
	next    *forwardMessage // nil if no chain waits
}

type forwardMessage struct {
	requests [][]byte // nil where the client has left
	sent     bool
	done     chan struct{} // closed once the rest is set
	answers  [][]byte
	err      error
}

// ask returns the answer to a request. With coordinator.ErrNotForwarded it was not sent.
func (o *outbox) ask(ctx context.Context, config *Config, to route, request []byte) ([]byte, error) {
	if !o.isThere(ctx, config.Network, to.node) {
		return nil, coordinator.ErrNotForwarded
	}
	m, i := o.add(config, to, request)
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

func (o *outbox) isThere(ctx context.Context, network peercall.Network, node string) bool {
	o.mu.Lock()
	heard := o.heard[node]
	o.mu.Unlock()
	if time.Since(heard) < heardFor {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := o.call(ctx, network, node, nil)
	return err == nil
}

func (o *outbox) call(ctx context.Context, network peercall.Network, node string, requests [][]byte) ([][]byte, error) {
	answers, err := forwardCall.Ask(ctx, network, node, requests)
	if err != nil {
		return nil, err
	}
	if len(answers) != len(requests) {
		return nil, txn.ErrInDoubt
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.heard == nil {
		o.heard = map[string]time.Time{}
	}
	o.heard[node] = time.Now()
	return answers, nil
}

// add returns the message that a request travels in, and its place there.
func (o *outbox) add(config *Config, to route, request []byte) (*forwardMessage, int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.routes == nil {
		o.routes = map[route]*routeQueue{}
	}
	if o.routes[to] == nil {
		o.routes[to] = new(routeQueue)
	}
	q := o.routes[to]
	if q.next == nil {
		q.next = &forwardMessage{done: make(chan struct{})}
	}
	m := q.next
	m.requests = append(m.requests, request)
	o.dispatch(config, to, q)
	return m, len(m.requests) - 1
}

// dispatch sends the next message if it may go. The caller holds o.mu.
func (o *outbox) dispatch(config *Config, to route, q *routeQueue) {
	m := q.next
	if m == nil && q.flights == 0 {
		delete(o.routes, to)
	}
	if m == nil || q.flights >= forwardFlights && len(m.requests) < maxPerMessage {
		return
	}
	q.next = nil
	q.flights++
	m.sent = true
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*config.ScriptTimeout)
		defer cancel()
		m.answers, m.err = o.call(ctx, config.Network, to.node, m.requests)
		close(m.done)
		o.mu.Lock()
		defer o.mu.Unlock()
		q.flights--
		o.dispatch(config, to, q)
	}()
}
