package peers

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
	"shardkv/node/peers/internal/rpc"
)

// Some clients send INFO on every new connection, so these bounds are short.
const (
	keyspaceSampling = 50 * time.Millisecond
	keyspaceBound    = 500 * time.Millisecond
)

// Keyspace estimates the cluster's keys, how many of them expire, and their
// mean time to live in ms. It fails unless every owner's leader can tell.
func (p *Peers) Keyspace(ctx context.Context) (keys, expiring, meanTTL int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, keyspaceBound)
	defer cancel()
	t := p.Table()
	gids := slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.Config.Owners, p.Donors()))))
	parts := make([]keyspace, len(gids))
	var calls errgroup.Group
	for i, gid := range gids {
		calls.Go(func() error {
			r, err := p.ask(ctx, t.Leaders[gid], rpc.KindKeyspace, rpc.GroupRequest(gid), p.keyspaceHere)
			parts[i], err = rpc.Decode(r, err, func(r *wire.Reader) keyspace { return keyspace{r.Varint(), r.Varint(), r.Varint()} })
			return err
		})
	}
	err = calls.Wait()
	var sum keyspace
	for _, part := range parts {
		sum.add(part)
	}
	return sum.keys, sum.expiring, sum.meanTTL, err
}

type keyspace struct{ keys, expiring, meanTTL int64 }

func (k *keyspace) add(o keyspace) {
	k.keys, k.expiring = k.keys+o.keys, k.expiring+o.expiring
	if o.expiring > 0 {
		k.meanTTL += int64(float64(o.meanTTL-k.meanTTL) * float64(o.expiring) / float64(k.expiring))
	}
}

func (p *Peers) keyspaceHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	_, g, err := p.named(r)
	if err != nil {
		return nil, err
	}
	c, ok := g.(recounter)
	if !ok || !g.Raft().Ready {
		return nil, &NotLeaderError{}
	}
	ctx, cancel := context.WithTimeout(ctx, keyspaceSampling)
	defer cancel()
	c.Recount(ctx)
	_, view, _ := g.Published()
	sum, now := keyspace{}, p.cfg.Local.Wall()
	for s := range shard.ID(view.Shards()) {
		if view.Shard(s).Status.Serves() {
			n := g.Count(s)
			sum.add(keyspace{n.Keys, n.Expiring, max(0, n.MeanExpiry-now)})
		}
	}
	return binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(nil, sum.keys), sum.expiring), sum.meanTTL), nil
}
