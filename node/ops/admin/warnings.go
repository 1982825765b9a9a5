package admin

import (
	"context"
	"slices"

	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/peercall"
)

// maxWarnings bounds the lines that status takes from one node.
const maxWarnings = 32

var warningsCall = peercall.New(transport.KindWarnings, peercall.Empty, peercall.Wire(wire.AppendStrings, (*wire.Reader).Strings))

// Warnings exchanges the nodes' own warnings. They have a call of their own, since
// a node rejects a report with a field that it does not know.
type Warnings struct{ net peercall.Network }

// NewWarnings has the node with the id self answer the others with own.
func NewWarnings(self string, net peercall.Network, own func() []string) Warnings {
	net = peercall.WithLoopback(self, net)
	warningsCall.Handle(net, func(context.Context, string, peercall.None) ([]string, error) { return own(), nil })
	return Warnings{net}
}

// of returns a node's warnings. It fails for a node that is too old to have any.
func (w Warnings) of(ctx context.Context, node string) ([]string, error) {
	return warningsCall.Ask(ctx, w.net, node, peercall.None{})
}

// gatherWarnings returns the warnings of all nodes that answer, sorted.
func (a *Service) gatherWarnings(ctx context.Context) (all []string) {
	for _, lines := range askNodes(ctx, a.peers.Table(), a.warnings.of) {
		all = append(all, lines[:min(len(lines), maxWarnings)]...)
	}
	slices.Sort(all)
	return all
}
