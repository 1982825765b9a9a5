package peers

import (
	"context"
	"encoding/binary"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

// Nodes of the first release refuse these calls.
const (
	kindSizes       transport.Kind = 40
	kindHasPassword transport.Kind = 41
)

// fractionUnit is the wire format's 1.0.
const fractionUnit = 1 << 20

// recounter is a Group that can update its counts on demand.
type recounter interface{ Recount(ctx context.Context) }

var _ recounter = (*group.Group)(nil)

// SizesOf is ShardsOf with up-to-date sizes, for which a leader may take half a
// second. It also sets SizeKnown and Inherited, unless the node is too old to tell.
func (p *Peers) SizesOf(ctx context.Context, node string, gid shard.GID) (ShardReport, error) {
	r, err := p.ask(ctx, node, kindSizes, binary.AppendUvarint(request(16), uint64(gid)), p.sizesHere)
	if err != nil {
		return p.ShardsOf(ctx, node, gid)
	}
	s := readShards(r)
	for i := range s.Shards {
		s.Shards[i].SizeKnown, s.Shards[i].Inherited = r.Bool(), float64(r.Int(fractionUnit))/fractionUnit
	}
	return s, done(r)
}

func (p *Peers) sizesHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	_, g, err := p.named(r)
	if err != nil {
		return nil, err
	}
	asked, ready := time.Now(), g.Raft().Ready
	if c, ok := g.(recounter); ok && ready {
		c.Recount(ctx)
	}
	_, _, tasks := g.Published()
	cursors := map[shard.ID]migrate.Cursor{}
	for _, t := range tasks {
		cursors[t.Shard] = t.Cursor
	}
	s := reportShards(g, asked)
	b := s.append(nil)
	for _, h := range s.Shards {
		first := cursors[h.Shard]
		if h.Pull != nil {
			first = h.Pull.First
		}
		b = binary.AppendUvarint(wire.AppendBool(b, ready && h.SizeKnown), uint64(machine.FractionCopied(first)*fractionUnit))
	}
	return b, nil
}

// HasPassword asks a node whether its clients must authenticate. It fails for a
// node that is too old to tell.
func (p *Peers) HasPassword(ctx context.Context, node string) (bool, error) {
	r, err := p.ask(ctx, node, kindHasPassword, request(0), p.hasPasswordHere)
	if err != nil {
		return false, err
	}
	has := r.Bool()
	return has, done(r)
}

func (p *Peers) hasPasswordHere(_ context.Context, r *wire.Reader) ([]byte, error) {
	return wire.AppendBool(nil, p.cfg.HasPassword), r.Close()
}
