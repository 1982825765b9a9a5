package peers

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
	"shardkv/migrate"
	"shardkv/migrate/driver"
)

var (
	_ driver.Donors  = (*Peers)(nil)
	_ driver.Configs = (*Peers)(nil)
)

// Chunks asks a group for the pieces of shards that continue a list: its leader, who
// can freeze them, and then the others, who may have those that are frozen.
func (p *Peers) Chunks(ctx context.Context, gid shard.GID, epoch uint64, list []migrate.Place, maxBytes int) ([]byte, []machine.Chunk, error) {
	t := p.Table()
	nodes := slices.Clone(t.holding[gid])
	if i := slices.Index(nodes, t.Leaders[gid]); i > 0 {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
	if len(nodes) == 0 {
		return nil, nil, fmt.Errorf("%w: no replica answers", ErrRefused)
	}
	var errs []error
	want := pullRequest{gid, epoch, min(maxBytes, machine.ChunkBytes), list}
	for _, node := range nodes {
		asking, cancel := p.whileLeading(ctx, gid, node)
		raw, chunks, err := p.chunksFrom(asking, node, want)
		cancel()
		if err == nil {
			return raw, chunks, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", p.Name(node), err))
		if ctx.Err() != nil {
			break
		}
	}
	return nil, nil, errors.Join(errs...)
}

// whileLeading returns a context for a call to a node. Unless another node leads the
// group already, it also ends once one does: a host that hangs would keep the caller
// waiting.
func (p *Peers) whileLeading(ctx context.Context, gid shard.GID, node string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	changed := p.Changed()
	if l := p.Table().Leaders[gid]; l != "" && l != node {
		return ctx, cancel
	}
	p.start(func() {
		for {
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
			changed = p.Changed()
			if now := p.Table().Leaders[gid]; now != "" && now != node {
				cancel()
				return
			}
		}
	})
	return ctx, cancel
}

func (p *Peers) chunksFrom(ctx context.Context, node string, want pullRequest) ([]byte, []machine.Chunk, error) {
	if node == p.cfg.Self {
		chunks, err := p.chunksHere(ctx, want)
		if err != nil {
			return nil, nil, err
		}
		return machine.AppendChunks(nil, chunks), chunks, nil
	}
	var answer []byte
	err := p.cfg.Net.Bulk(ctx, node, kindChunks, want.append(request(64)), func(frame []byte) error {
		answer = frame
		return nil
	})
	r, err := unwrap(answer, err)
	if err != nil {
		return nil, nil, err
	}
	raw := r.Rest()
	chunks, err := machine.DecodeChunks(raw)
	if err != nil {
		return nil, nil, err
	}
	return raw, chunks, answers(chunks, want.places)
}

// answers says whether chunks are what was asked for: pieces that continue some
// of the list, at least one, in its order.
func answers(chunks []machine.Chunk, list []migrate.Place) error {
	if len(chunks) == 0 {
		return errors.New("an answer without pieces")
	}
	for _, c := range chunks {
		i := slices.Index(list, migrate.Place{Shard: c.Shard, Cursor: c.From})
		if i < 0 {
			return fmt.Errorf("a piece of shard %d at %v that was not asked for", c.Shard, c.From)
		}
		list = list[i+1:]
	}
	return nil
}

// pullRequest asks a replica for pieces of shards.
type pullRequest struct {
	gid      shard.GID
	epoch    uint64 // of the group that is meant
	maxBytes int    // of the pieces together, more or less
	places   []migrate.Place
}

func (p pullRequest) append(b []byte) []byte {
	for _, v := range []uint64{uint64(p.gid), p.epoch, uint64(p.maxBytes)} {
		b = binary.AppendUvarint(b, v)
	}
	return migrate.AppendPlaces(b, p.places)
}

func readPull(r *wire.Reader) pullRequest {
	return pullRequest{shard.ReadGID(r), r.Uvarint(), int(min(r.Uvarint(), machine.ChunkBytes)), migrate.ReadPlaces(r)}
}

// chunksHere hands out pieces, if this node's replica is of that epoch of the
// group.
func (p *Peers) chunksHere(ctx context.Context, want pullRequest) ([]machine.Chunk, error) {
	select {
	case p.pulls <- struct{}{}:
		defer func() { <-p.pulls }()
	default:
		return nil, fmt.Errorf("%w: %d calls for pieces of shards are being answered", ErrOverloaded, MaxChunks)
	}
	g, err := p.replica(want.gid)
	if err != nil {
		return nil, err
	}
	if g.Epoch() != want.epoch {
		return nil, &machine.RefusedError{Outcome: migrate.WrongEpoch}
	}
	return g.Chunks(ctx, want.places, want.maxBytes)
}

func (p *Peers) serveChunks(ctx context.Context, from string, req []byte, send func([]byte) error) error {
	answer, err := run(ctx, from, req, func(ctx context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
		want := readPull(r)
		if err := r.Close(); err != nil {
			return nil, err
		}
		chunks, err := p.chunksHere(ctx, want)
		if err != nil {
			return nil, err
		}
		return machine.AppendChunks(b, chunks), nil
	})
	if err != nil {
		return err
	}
	return send(answer)
}

// Drop tells the leader of a group to forget its copies of shards.
func (p *Peers) Drop(ctx context.Context, gid shard.GID, lost migrate.Lost) (migrate.Outcome, error) {
	req := lost.Append(binary.AppendUvarint(request(32), uint64(gid)))
	r, err := p.atLeader(ctx, gid, kindDrop, req, p.dropHere)
	if err != nil {
		return migrate.Early, err
	}
	out := migrate.Outcome(r.Byte())
	return out, done(r)
}

func (p *Peers) dropHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	gid, lost := shard.ReadGID(r), migrate.ReadLost(r)
	if err := r.Close(); err != nil {
		return nil, err
	}
	g, err := p.replica(gid)
	if err != nil {
		return nil, err
	}
	out, err := g.Drop(ctx, lost)
	if err != nil {
		return nil, hinted(g, err)
	}
	return []byte{byte(out)}, nil
}
