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

// ServeWarnings tells the other nodes this one's own warnings. They have a call of their own, since
// a node rejects a report with a field that it does not know.
func (a *Service) ServeWarnings(own func() []string) {
	warningsCall.Handle(a.net, func(context.Context, string, peercall.None) ([]string, error) { return own(), nil })
}

// gatherWarnings returns the warnings of all nodes that answer, sorted.
func (a *Service) gatherWarnings(ctx context.Context) (all []string) {
	for _, lines := range askAll(ctx, a, warningsCall) {
		all = append(all, lines[:min(len(lines), maxWarnings)]...)
	}
	slices.Sort(all)
	return all
}
