// Package inspect has the calls that look at one node or replica: its shards, sizes, hashes,
// clock and disk. They ask that node itself, so no answer comes from a report.
package inspect

import (
	"shardkv/internal/transport"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/rpc"
)

// Service makes and answers these calls.
type Service struct {
	Calls     *calls.Caller
	Steady    func() int64 // the clock that log time follows
	Protected func() bool  // clients of this node must authenticate
}

// Serve answers the other nodes.
func (x *Service) Serve() {
	x.Calls.Handle(transport.KindShards, rpc.Whole(x.shardsHere))
	x.Calls.Handle(transport.KindSizes, rpc.Whole(x.sizesHere))
	x.Calls.Handle(transport.KindHasPassword, rpc.Whole(x.hasPasswordHere))
	x.Calls.Handle(transport.KindKeyspace, rpc.Whole(x.keyspaceHere))
	x.Calls.Handle(transport.KindLatencies, rpc.Whole(x.latenciesHere))
	x.Calls.Handle(transport.KindVitals, rpc.Whole(x.vitalsHere))
	x.Calls.Handle(transport.KindPin, rpc.Whole(x.pinHere))
	x.Calls.Handle(transport.KindHashes, rpc.Whole(x.hashesHere))
	x.Calls.Handle(transport.KindHashSpan, rpc.Whole(x.hashSpanHere))
	x.Calls.Handle(transport.KindCondemn, rpc.Whole(x.condemnHere))
	x.Calls.Net.HandleQuick(transport.KindTerms, rpc.Enveloped(rpc.ServeTerms(x.termHere)))
}
