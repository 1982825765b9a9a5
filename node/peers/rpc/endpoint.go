package rpc

import (
	"context"
	"errors"
	"fmt"

	"shardkv/internal/transport"
	"shardkv/internal/wire"
)

// Network carries the calls; *transport.Transport.
type Network interface {
	Handle(k transport.Kind, h transport.Handler)
	HandleQuick(k transport.Kind, h transport.Handler)
	HandleBulk(k transport.Kind, h transport.BulkHandler)
	Call(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error)
	Ask(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error)
	Bulk(ctx context.Context, node string, k transport.Kind, req []byte, recv func([]byte) error) error
}

// Endpoint is one node's end of the network.
type Endpoint struct {
	Self string // node id
	Net  Network
}

// Handle serves one kind of call.
func (e Endpoint) Handle(k transport.Kind, h Handler) { e.Net.Handle(k, Enveloped(h)) }

// Answer serves a kind of call that a node may make to itself as well (Endpoint.Ask): it reads
// a request from r and returns the answer.
type Answer func(ctx context.Context, r *wire.Reader) ([]byte, error)

// Whole makes the handler that serves other nodes from an answer.
func Whole(a Answer) Handler {
	return func(ctx context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
		body, err := a(ctx, r)
		return append(b, body...), err
	}
}

// Enveloped makes the transport's handler from a Handler.
func Enveloped(h Handler) transport.Handler {
	return func(ctx context.Context, from string, req []byte) ([]byte, error) {
		return Serve(ctx, from, req, h), nil
	}
}

// Unwrap returns the body of a reply. A failed call is a refusal only if it was not
// sent: after a transport.RemoteError perhaps just the reply was too large.
func Unwrap(reply []byte, err error) (*wire.Reader, error) {
	if errors.Is(err, transport.ErrNotSent) {
		return nil, fmt.Errorf("%w: %w", ErrRefused, err)
	} else if err != nil {
		return nil, err
	}
	return Body(reply)
}

// Ask calls one node; this one without a network. (Its answer is encoded all the
// same: nothing that goes this way is hot.)
func (e Endpoint) Ask(ctx context.Context, node string, k transport.Kind, req []byte, here Answer) (*wire.Reader, error) {
	if node != e.Self {
		return Unwrap(e.Net.Ask(ctx, node, k, req))
	}
	return Unwrap(Serve(ctx, node, req, Whole(here)), nil)
}
