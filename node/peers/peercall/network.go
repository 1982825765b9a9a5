package peercall

import (
	"context"
	"fmt"
	"sync"

	"shardkv/internal/transport"
)

// Network carries calls between nodes. *transport.Transport implements it.
type Network interface {
	Handle(k transport.Kind, h transport.Handler)
	Ask(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error)
}

// WithLoopback returns a network on which the node self can also call itself, for the kinds
// that are handled through the result. Such a call runs in the caller's goroutine and returns
// the handler's own error. It is encoded like any other.
func WithLoopback(self string, remote Network) Network {
	return &loopback{self: self, remote: remote}
}

type loopback struct {
	self     string
	remote   Network
	handlers sync.Map // by kind
}

func (l *loopback) Handle(k transport.Kind, h transport.Handler) {
	l.handlers.Store(k, h)
	l.remote.Handle(k, h)
}

func (l *loopback) Ask(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error) {
	if node != l.self {
		return l.remote.Ask(ctx, node, k, req)
	}
	h, ok := l.handlers.Load(k)
	if !ok {
		return nil, fmt.Errorf("%w: this node does not serve kind %d", transport.ErrNotSent, k)
	}
	return h.(transport.Handler)(ctx, node, req)
}
