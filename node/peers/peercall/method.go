package peercall

import (
	"context"
	"sync"

	"shardkv/internal/transport"
)

// Method is a kind of call, with requests of type Q and answers of type A.
type Method[Q, A any] struct {
	Kind    transport.Kind
	Request Codec[Q]
	Answer  Codec[A]
}

// New returns a method whose types are those of the codecs.
func New[Q, A any](kind transport.Kind, request Codec[Q], answer Codec[A]) Method[Q, A] {
	return Method[Q, A]{kind, request, answer}
}

// Handle has serve answer the calls that reach this node. from is the id of the calling node.
func (m Method[Q, A]) Handle(net Network, serve func(ctx context.Context, from string, request Q) (A, error)) {
	net.Handle(m.Kind, func(ctx context.Context, from string, body []byte) ([]byte, error) {
		request, err := m.Request.Decode(body)
		if err != nil {
			return nil, err
		}
		answer, err := serve(ctx, from, request)
		if err != nil {
			return nil, err
		}
		return m.Answer.Encode(answer)
	})
}

// Ask calls one node. It returns the network's errors as they are.
func (m Method[Q, A]) Ask(ctx context.Context, net Network, node string, request Q) (A, error) {
	var none A
	body, err := m.Request.Encode(request)
	if err != nil {
		return none, err
	}
	answer, err := net.Ask(ctx, node, m.Kind, body)
	if err != nil {
		return none, err
	}
	return m.Answer.Decode(answer)
}

// AskAll calls nodes in parallel and returns the answers by node. It leaves out those that fail.
func (m Method[Q, A]) AskAll(ctx context.Context, net Network, nodes []string, request Q) map[string]A {
	return Gather(ctx, nodes, func(ctx context.Context, node string) (A, error) {
		return m.Ask(ctx, net, node, request)
	})
}

// Gather is AskAll for a caller that does more for each node, such as a retry.
func Gather[A any](ctx context.Context, nodes []string, ask func(ctx context.Context, node string) (A, error)) map[string]A {
	answers := make(map[string]A, len(nodes))
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, node := range nodes {
		calls.Go(func() {
			answer, err := ask(ctx, node)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			answers[node] = answer
		})
	}
	calls.Wait()
	return answers
}
