// Package calltest tests calls between nodes. It carries them in memory, injects faults,
// and holds their messages to what the releases sent.
package calltest

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/transport"
)

// Fault is what happens to a call.
type Fault int

// The faults.
const (
	None       Fault = iota
	Refuse           // it is not sent
	LoseAnswer       // it is served, and fails
	Delay            // it fails, and is served a second later
	Hang             // it is neither served nor answered
	Faults
)

// Network connects nodes. The zero value has no faults.
type Network struct {
	Calls atomic.Int64

	handlers sync.Map // by address
	mu       sync.Mutex
	fault    func(from, to string) Fault
}

type address struct {
	node string
	kind transport.Kind
}

// Inject has fault judge each further call, one at a time. Nil ends the faults.
func (n *Network) Inject(fault func(from, to string) Fault) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fault = fault
}

// Isolate gives a fault to all calls from and to a node.
func (n *Network) Isolate(node string, f Fault) {
	n.Inject(func(from, to string) Fault {
		if from == node || to == node {
			return f
		}
		return None
	})
}

func (n *Network) judge(from, to string) Fault {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.fault == nil {
		return None
	}
	return n.fault(from, to)
}

// Port is one node's end of a Network.
type Port struct {
	net  *Network
	node string
}

// Port returns the end of a node.
func (n *Network) Port(node string) Port { return Port{n, node} }

// Handle is transport.Transport.Handle.
func (p Port) Handle(k transport.Kind, h transport.Handler) {
	p.net.handlers.Store(address{p.node, k}, h)
}

// Ask is transport.Transport.Ask. It takes a millisecond.
func (p Port) Ask(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error) {
	p.net.Calls.Add(1)
	h, ok := p.net.handlers.Load(address{node, k})
	if !wake.Sleep(ctx, time.Millisecond) || !ok {
		return nil, transport.ErrNotSent
	}
	serve := h.(transport.Handler)
	switch p.net.judge(p.node, node) {
	case None:
		return serve(ctx, p.node, req)
	case Refuse:
		return nil, transport.ErrNotSent
	case LoseAnswer:
		serve(ctx, p.node, req)
	case Delay:
		time.AfterFunc(time.Second, func() { serve(ctx, p.node, req) })
	case Hang:
		<-ctx.Done()
	}
	return nil, transport.ErrBroken
}
