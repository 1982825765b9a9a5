package peers

import (
	"context"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/wave"
)

func (g *fakeGroup) ExecuteEncoded(ctx context.Context, data []byte) ([]machine.BatchReply, error) {
	batches, err := machine.DecodeBatches(data)
	if err != nil {
		return nil, err
	}
	return g.Execute(ctx, batches)
}

func (g *fakeGroup) ReadWave(ctx context.Context, w consensus.Witness, reads []group.Read, _ *wave.Request) ([]group.ReadReply, wave.Answer, error) {
	replies, err := g.ReadFor(ctx, w, reads)
	return replies, wave.Answer{}, err
}

func (g *fakeGroup) WalkFor(ctx context.Context, _ consensus.Witness, walk group.Walk) (group.Page, error) {
	return g.Walk(ctx, walk)
}

func (*fakeGroup) Recount(context.Context) {}
