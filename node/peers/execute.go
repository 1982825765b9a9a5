package peers

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// Execute hands batches to a group's replica on a node; see router.Sender.
func (p *Peers) Execute(ctx context.Context, node string, gid shard.GID, batches []machine.Batch) ([]machine.BatchReply, error) {
	if node == p.cfg.Self {
		g, err := p.replica(gid)
		if err != nil {
			return nil, err
		}
		replies, err := g.Execute(ctx, batches)
		if errors.Is(err, wire.ErrMalformed) {
			return nil, fmt.Errorf("%w: %w", ErrRefused, err)
		}
		return replies, local(g, err)
	}
	req := machine.AppendBatches(binary.AppendUvarint(request(binary.MaxVarintLen32), uint64(gid)), batches)
	r, err := unwrap(p.cfg.Net.Ask(ctx, node, kindExecute, req))
	if err != nil {
		return nil, err
	}
	replies := readBatchReplies(r)
	return replies, done(r)
}

// local turns an error of this node's own replica into what a remote one's would be.
func local(g Group, err error) error {
	if err == nil {
		return nil
	}
	return explain(classify(hinted(g, err)))
}

func appendBatchReplies(b []byte, replies []machine.BatchReply) []byte {
	b = binary.AppendUvarint(b, uint64(len(replies)))
	for _, reply := range replies {
		b = reply.Append(b)
	}
	return b
}

func readBatchReplies(r *wire.Reader) []machine.BatchReply {
	n := bounded(r, 4, maxBatches)
	replies := make([]machine.BatchReply, 0, n)
	for range n {
		replies = append(replies, machine.ReadBatchReply(r))
		if r.Err() != nil {
			return nil
		}
	}
	return replies
}

func (p *Peers) serveExecute(ctx context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
	gid, data := shard.ReadGID(r), r.Rest()
	if err := r.Close(); err != nil {
		return nil, err
	}
	g, err := p.replica(gid)
	if err != nil {
		return nil, err
	}
	replies, err := executeEncoded(ctx, g, data)
	if err != nil {
		return nil, hinted(g, err)
	}
	return appendBatchReplies(b, replies), nil
}

// executeEncoded hands a replica the bytes that arrived. The interface Group has
// no method for that, so other implementations of it get them decoded.
func executeEncoded(ctx context.Context, g Group, data []byte) ([]machine.BatchReply, error) {
	if g, ok := g.(*group.Group); ok {
		return g.ExecuteEncoded(ctx, data)
	}
	batches, err := machine.DecodeBatches(data)
	if err != nil {
		return nil, err
	}
	return g.Execute(ctx, batches)
}
