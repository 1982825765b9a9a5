// Package transfer has the calls that move shards between groups.
package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/migrate"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/rpc"
)

// MaxChunks is how many calls for pieces of shards are answered at once.
const MaxChunks = 16

// Service makes and answers these calls.
type Service struct {
	Calls *calls.Caller
	Name  func(node string) string

	pulls     chan struct{} // a token for each call for pieces of shards that is being answered
	forwarded chan struct{} // a token for each call that is being passed on
}

// Serve answers the other nodes. It comes before any other method.
func (x *Service) Serve() {
	x.pulls = make(chan struct{}, MaxChunks)
	x.forwarded = make(chan struct{}, maxForwarded)
	x.Calls.Handle(transport.KindDrop, x.serveDrop)
	x.Calls.Net.HandleBulk(transport.KindChunks, x.serveChunks)
}

// Chunks asks a group for the pieces of shards that continue a list: its leader, who
// can freeze them, and then the others, who pass the call on or have those that are frozen.
func (x *Service) Chunks(ctx context.Context, gid shard.GID, epoch uint64, list []migrate.Place, maxBytes int) ([]byte, []machine.Chunk, error) {
	t := x.Calls.Table()
	var errs []error
	if leader := t.Leaders[gid]; !reaches(t, gid) && leader != "" {
		errs = append(errs, fmt.Errorf("%w: its leader %s does not answer %s", rpc.ErrRefused, x.Name(leader), x.Name(x.Calls.Self)))
	}
	want := rpc.PullRequest{GID: gid, Epoch: epoch, MaxBytes: min(maxBytes, machine.ChunkBytes), Places: list}
	replicas := x.replicas(t, gid)
	if len(replicas) == 0 {
		errs = append(errs, fmt.Errorf("%w: no replica answers", rpc.ErrRefused))
	}
	for i, node := range append(replicas, x.intermediaries(t, gid)...) {
		asking, cancel := x.Calls.WhileLeading(ctx, gid, node)
		raw, chunks, err := x.chunksFrom(asking, node, want)
		cancel()
		if err == nil {
			return raw, chunks, nil
		}
		if i < len(replicas) {
			errs = append(errs, fmt.Errorf("%s: %w", x.Name(node), err))
		}
		if errors.Is(err, transport.ErrNotSent) {
			x.Calls.Directory.Stale(gid) // The relay may reach it, and would keep it in the table.
		}
		// Nobody is further than the leader, and a follower that is half alive could hold the call for long.
		if ctx.Err() != nil || node == t.Leaders[gid] && early(err) {
			break
		}
	}
	return nil, nil, errors.Join(errs...)
}

func early(err error) bool {
	refused, ok := errors.AsType[*machine.RefusedError](err)
	return ok && refused.Outcome == migrate.Early
}

func (x *Service) chunksFrom(ctx context.Context, node string, want rpc.PullRequest) ([]byte, []machine.Chunk, error) {
	if node == x.Calls.Self {
		chunks, err := x.chunksHere(ctx, want)
		if err != nil {
			return nil, nil, err
		}
		return machine.AppendChunks(nil, chunks), chunks, nil
	}
	var answer []byte
	err := x.Calls.Net.Bulk(ctx, node, transport.KindChunks, want.Append(rpc.NewRequest(64)), func(frame []byte) error {
		answer = frame
		return nil
	})
	r, err := rpc.Unwrap(answer, err)
	if err != nil {
		return nil, nil, err
	}
	raw := r.Rest()
	chunks, err := machine.DecodeChunks(raw)
	if err != nil {
		return nil, nil, err
	}
	return raw, chunks, answers(chunks, want.Places)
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

// chunksHere hands out pieces, if this node's replica is of that epoch of the
// group.
func (x *Service) chunksHere(ctx context.Context, want rpc.PullRequest) ([]machine.Chunk, error) {
	select {
	case x.pulls <- struct{}{}:
		defer func() { <-x.pulls }()
	default:
		return nil, fmt.Errorf("%w: %d calls for pieces of shards are being answered", rpc.ErrOverloaded, MaxChunks)
	}
	g, err := x.Calls.Replica(want.GID)
	if err != nil {
		return nil, err
	}
	if g.Epoch() != want.Epoch {
		return nil, &machine.RefusedError{Outcome: migrate.WrongEpoch}
	}
	return g.Chunks(ctx, want.Places, want.MaxBytes)
}

func (x *Service) serveChunks(ctx context.Context, from string, req []byte, send func([]byte) error) error {
	return send(rpc.Serve(ctx, from, req, func(ctx context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
		want := rpc.ReadPullRequest(r)
		if err := r.Close(); err != nil {
			return nil, err
		}
		if raw, ok := x.forwardPull(ctx, from, want); ok {
			return append(b, raw...), nil
		}
		chunks, err := x.chunksHere(ctx, want)
		if err != nil {
			return nil, err
		}
		return machine.AppendChunks(b, chunks), nil
	}))
}

// Drop tells the leader of a group to forget its copies of shards.
func (x *Service) Drop(ctx context.Context, gid shard.GID, lost migrate.Lost) (migrate.Outcome, error) {
	r, err := x.sendDrop(ctx, gid, lost.Append(rpc.GroupRequest(gid)))
	if err != nil {
		return migrate.Early, err
	}
	out := migrate.Outcome(r.Byte())
	return out, rpc.Finish(r)
}

func (x *Service) sendDrop(ctx context.Context, gid shard.GID, req []byte) (*wire.Reader, error) {
	for _, node := range x.intermediaries(x.Calls.Table(), gid) {
		asking, cancel := x.Calls.WhileLeading(ctx, gid, node)
		r, err := x.Calls.Ask(asking, node, transport.KindDrop, req, x.dropHere)
		cancel()
		if err == nil {
			return r, nil
		}
	}
	return x.Calls.AtLeader(ctx, gid, transport.KindDrop, req, x.dropHere)
}

func (x *Service) serveDrop(ctx context.Context, from string, r *wire.Reader, b []byte) ([]byte, error) {
	body := r.Rest()
	if answer, ok := x.forwardDrop(ctx, from, body); ok {
		return append(b, answer...), nil
	}
	answer, err := x.dropHere(ctx, wire.NewReader(body))
	return append(b, answer...), err
}

func (x *Service) dropHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	gid, lost := shard.ReadGID(r), migrate.ReadLost(r)
	g, err := x.Calls.Target(r, gid)
	if err != nil {
		return nil, err
	}
	out, err := g.Drop(ctx, lost)
	if err != nil {
		return nil, calls.Hinted(g, err)
	}
	return []byte{byte(out)}, nil
}
