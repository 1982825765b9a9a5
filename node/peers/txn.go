package peers

import (
	"context"
	"encoding/binary"

	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/txn"
	"shardkv/internal/wire"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/rpc"
)

// Query has a group's replica on a node answer queries of transactions; see group.Group.Query.
func (p *Peers) Query(ctx context.Context, node string, gid shard.GID, queries []txn.Query) ([]txn.Answer, error) {
	if node == p.calls.Self {
		return p.queryHere(ctx, gid, consensus.Witness{}, queries)
	}
	req := binary.AppendUvarint(rpc.AppendWitness(rpc.GroupRequest(gid), p.calls.Witness(gid)), uint64(len(queries)))
	for i := range queries {
		req = queries[i].Append(req)
	}
	r, err := rpc.Unwrap(p.calls.Net.Ask(ctx, node, transport.KindQuery, req))
	return rpc.Decode(r, err, func(r *wire.Reader) []txn.Answer {
		answers := make([]txn.Answer, r.Int(len(queries)))
		for i := range answers {
			answers[i] = txn.ReadAnswer(r)
		}
		return answers
	})
}

func (p *Peers) serveQuery(ctx context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
	gid, w := shard.ReadGID(r), rpc.ReadWitness(r)
	queries := make([]txn.Query, r.Count(24))
	for i := range queries {
		queries[i] = txn.ReadQuery(r)
	}
	if err := r.Close(); err != nil {
		return nil, err
	}
	answers, err := p.queryHere(ctx, gid, w, queries)
	b = binary.AppendUvarint(b, uint64(len(answers)))
	for i := range answers {
		b = answers[i].Append(b)
	}
	return b, err
}

func (p *Peers) queryHere(ctx context.Context, gid shard.GID, w consensus.Witness, queries []txn.Query) ([]txn.Answer, error) {
	g, err := p.calls.Replica(gid)
	if err != nil {
		return nil, err
	}
	answers, err := g.Query(ctx, w, queries)
	return answers, calls.Local(g, err)
}
