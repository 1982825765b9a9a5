package txnclient

import (
	"context"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/router/delivery"
)

// queryProtocol is the delivery.Protocol of queries.
type queryProtocol struct {
	dispatcher *delivery.Dispatcher
	querier    Querier
}

func (p queryProtocol) Send(ctx context.Context, node string, gid shard.GID, requests []delivery.Request[txn.Query]) ([]txn.Answer, error) {
	queries := make([]txn.Query, len(requests))
	for i := range requests {
		queries[i] = requests[i].Body
	}
	return p.querier.Query(ctx, node, gid, queries)
}

func (p queryProtocol) Judge(r delivery.Request[txn.Query], from shard.GID, a txn.Answer) (delivery.Reason, bool) {
	if code := machine.Code(a.Code); code != machine.OK {
		p.dispatcher.Learn(a.Shard, code, from, a.Ask)
		return delivery.ReasonOf(code, from, a.Shard), false
	}
	for i := range a.States {
		p.dispatcher.Learn(r.Body.Ops[i].Shard(p.dispatcher.Keys()), machine.OK, from, 0)
	}
	return delivery.Reason{}, true
}

// stepProtocol is the delivery.Protocol of steps.
type stepProtocol struct {
	dispatcher *delivery.Dispatcher
	sender     Sender
}

func (p stepProtocol) Send(ctx context.Context, node string, gid shard.GID, requests []delivery.Request[*txn.Step]) ([]machine.BatchReply, error) {
	batches := make([]machine.Batch, len(requests))
	for i, r := range requests {
		batches[i] = machine.StepBatch(r.Body, r.InDoubt)
	}
	return p.sender.Execute(ctx, node, gid, batches)
}

func (p stepProtocol) Judge(r delivery.Request[*txn.Step], from shard.GID, reply machine.BatchReply) (delivery.Reason, bool) {
	p.dispatcher.Learn(r.Shard, reply.Code, from, reply.Ask)
	final, _ := reply.StepOutcome(r.InDoubt)
	if r.Body.NoRetry && !r.InDoubt {
		final = true
	}
	return delivery.ReasonOf(reply.Code, from, r.Shard), final
}
