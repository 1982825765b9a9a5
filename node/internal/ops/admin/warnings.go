package admin

import (
	"context"
	"slices"

	"shardkv/internal/transport"
	"shardkv/internal/wire"
)

// maxWarnings bounds the lines that status takes from one node.
const maxWarnings = 32

// Warnings exchanges the nodes' own warnings. They have a call of their own, since
// release 0.2.0 rejects a report with a further field.
type Warnings struct {
	self string
	net  *transport.Transport
	own  func() []string
}

// NewWarnings has the node with the id self answer the others with own.
func NewWarnings(self string, net *transport.Transport, own func() []string) Warnings {
	net.Handle(transport.KindWarnings, func(context.Context, string, []byte) ([]byte, error) {
		return wire.AppendStrings(nil, own()), nil
	})
	return Warnings{self, net, own}
}

// of returns a node's warnings. It fails for a node that is too old to have any.
func (w Warnings) of(ctx context.Context, node string) ([]string, error) {
	if node == w.self {
		return w.own(), nil
	}
	answer, err := w.net.Ask(ctx, node, transport.KindWarnings, nil)
	if err != nil {
		return nil, err
	}
	r := wire.NewReader(answer)
	lines := r.Strings()
	return lines, r.Close()
}

// gatherWarnings returns the warnings of all nodes that answer, sorted.
func (a *Service) gatherWarnings(ctx context.Context) (all []string) {
	for _, lines := range askNodes(ctx, a.peers.Table(), a.warnings.of) {
		all = append(all, lines[:min(len(lines), maxWarnings)]...)
	}
	slices.Sort(all)
	return all
}
