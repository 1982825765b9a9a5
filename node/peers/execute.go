package peers

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/rpc"
)

// Execute hands batches to a group's replica on a node; see router.Sender.
func (p *Peers) Execute(ctx context.Context, node string, gid shard.GID, batches []machine.Batch) ([]machine.BatchReply, error) {
	if node == p.calls.Self {
		g, err := p.calls.Replica(gid)
		if err != nil {
			return nil, err
		}
		replies, err := g.Execute(ctx, batches)
		if errors.Is(err, wire.ErrMalformed) {
			return nil, fmt.Errorf("%w: %w", rpc.ErrRefused, err)
		}
		return replies, calls.Local(g, err)
	}
	req := machine.AppendBatches(binary.AppendUvarint(rpc.NewRequest(binary.MaxVarintLen32), uint64(gid)), batches)
	r, err := rpc.Unwrap(p.calls.Net.Ask(ctx, node, transport.KindExecute, req))
	return rpc.Decode(r, err, rpc.ReadBatchReplies)
}

func (p *Peers) serveExecute(ctx context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
	gid, data := shard.ReadGID(r), r.Rest()
	g, err := p.calls.Target(r, gid)
	if err != nil {
		return nil, err
	}
	replies, err := g.ExecuteEncoded(ctx, data)
	if err != nil {
		return nil, calls.Hinted(g, err)
	}
	return rpc.AppendBatchReplies(b, replies), nil
}
