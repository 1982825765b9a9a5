package peers

import (
	"context"
	"fmt"

	"shardkv/group"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/rpc"
)

// Walk looks at keys of a shard on a group's replica on a node; see router.Sender.
func (p *Peers) Walk(ctx context.Context, node string, gid shard.GID, w group.Walk) (group.Page, error) {
	if node != p.calls.Self {
		return p.askWalk(ctx, node, gid, w)
	}
	g, err := p.calls.Replica(gid)
	if err != nil {
		return group.Page{}, err
	}
	page, err := g.Walk(ctx, w)
	return page, calls.Local(g, err)
}

// askWalk uses the oldest call that can express the walk.
func (p *Peers) askWalk(ctx context.Context, node string, gid shard.GID, w group.Walk) (group.Page, error) {
	req := wire.AppendUvarints(rpc.GroupRequest(gid), uint64(w.Shard), w.Position, uint64(max(0, w.Limit)))
	kind, req := transport.KindWalk, wire.AppendBool(req, w.CountOnly)
	if w.DB != 0 || w.Type != "" || w.ListDBs || w.Shards > 0 {
		kind, req = transport.KindWalkDB, wire.AppendBool(wire.AppendBytes(append(req, w.DB), []byte(w.Type)), w.ListDBs)
	}
	if w.Shards > 0 {
		kind, req = transport.KindWalkShards, wire.AppendUvarints(req, uint64(w.Shards))
		req = rpc.AppendWitness(req, p.calls.Witness(gid))
	}
	if w.Shards > 0 && w.Pattern != "" {
		kind, req = transport.KindWalkPattern, wire.AppendString(req, w.Pattern)
	}
	r, err := rpc.Unwrap(p.calls.Net.Ask(ctx, node, kind, req))
	return rpc.Decode(r, err, func(r *wire.Reader) group.Page {
		page := rpc.ReadPage(r)
		if w.ListDBs {
			page.DBs = r.Bytes()
		}
		if w.Shards > 0 {
			page.Runs = readRuns(r, w)
		}
		return page
	})
}

func (p *Peers) serveWalk(kind transport.Kind) rpc.Handler {
	return func(ctx context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
		gid, w := shard.ReadGID(r), group.Walk{Shard: shard.ReadID(r), Position: r.Uvarint(), Limit: r.Int(rpc.MaxKeys), CountOnly: r.Bool()}
		if kind != transport.KindWalk {
			w.DB, w.Type, w.ListDBs = r.Byte(), string(r.Bytes()), r.Bool()
		}
		var witness consensus.Witness
		if kind == transport.KindWalkShards || kind == transport.KindWalkPattern {
			w.Shards = r.Int(shard.MaxShards)
			witness = rpc.ReadWitness(r)
		}
		if kind == transport.KindWalkPattern {
			w.Pattern = r.String()
		}
		g, err := p.calls.Target(r, gid)
		if err != nil {
			return nil, err
		}
		page, err := g.WalkFor(ctx, witness, w)
		if err != nil {
			return nil, calls.Hinted(g, err)
		}
		if len(page.Keys) > rpc.MaxKeys {
			return nil, fmt.Errorf("page of %d keys", len(page.Keys))
		}
		if b = rpc.AppendPage(b, page); w.ListDBs {
			b = wire.AppendBytes(b, page.DBs)
		}
		if w.Shards > 0 {
			b = appendRuns(b, page.Runs)
		}
		return b, nil
	}
}

func appendRuns(b []byte, runs []group.Page) []byte {
	b = wire.AppendUvarints(b, uint64(len(runs)))
	for _, run := range runs {
		b = rpc.AppendPage(b, run)
		b = wire.AppendUvarints(b, uint64(run.First), uint64(run.Last))
	}
	return b
}

func readRuns(r *wire.Reader, w group.Walk) []group.Page {
	runs := make([]group.Page, r.Int(w.Shards))
	for i := range runs {
		run := rpc.ReadPage(r)
		run.First, run.Last = shard.ReadID(r), shard.ReadID(r)
		if run.First < w.Shard || run.Last < run.First || int(run.Last-w.Shard) >= w.Shards {
			r.Fail("run over shards %d to %d", run.First, run.Last)
		}
		runs[i] = run
	}
	return runs
}
