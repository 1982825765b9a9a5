package peers

import (
	"context"
	"time"

	"shardkv/group"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wave"
	"shardkv/internal/wire"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/host"
	"shardkv/node/peers/rpc"
)

// Read executes reads on a group's replica on a node; see router.Sender.
func (p *Peers) Read(ctx context.Context, node string, gid shard.GID, reads []group.Read) ([]group.ReadReply, error) {
	if node != p.calls.Self {
		return p.readAt(ctx, node, transport.KindRead, gid, reads)
	}
	return p.readHere(ctx, gid, reads, func(g host.Group, reads []group.Read) ([]group.ReadReply, error) { return g.Read(ctx, reads) })
}

func (p *Peers) readHere(ctx context.Context, gid shard.GID, reads []group.Read, read func(host.Group, []group.Read) ([]group.ReadReply, error)) ([]group.ReadReply, error) {
	g, err := p.calls.Replica(gid)
	if err != nil {
		return nil, err
	}
	lease := p.largeReads.Lease(nil)
	defer lease.Release()
	replies, err := withinRoom(ctx, lease, reads, func(reads []group.Read) ([]group.ReadReply, error) { return read(g, reads) })
	if err != nil {
		return nil, calls.Local(g, err)
	}
	return replies, nil
}

// ReadWave is Read with marks and witnesses.
func (p *Peers) ReadWave(ctx context.Context, node string, gid shard.GID, reads []group.Read, q *wave.Request) (replies []group.ReadReply, a wave.Answer, err error) {
	if node == p.calls.Self {
		replies, err = p.readHere(ctx, gid, reads, func(g host.Group, reads []group.Read) ([]group.ReadReply, error) {
			return p.readInWave(ctx, g, consensus.Witness{}, reads, q, &a)
		})
		return replies, a, err
	}
	req := rpc.AppendWitness(rpc.NewRequest(96+64*len(reads)), p.calls.Witness(gid))
	req = wire.AppendUvarints(rpc.AppendReads(req, gid, reads), uint64(roomOf(reads)))
	r, err := rpc.Unwrap(p.calls.Net.Ask(ctx, node, transport.KindRead, q.Append(req)))
	if err != nil {
		return nil, a, err
	}
	replies = rpc.ReadReadReplies(r)
	a = wave.ReadAnswer(r, q)
	return replies, a, rpc.Finish(r)
}

// readInWave has a replica answer, and adds the terms of this node's other replicas.
func (p *Peers) readInWave(ctx context.Context, g host.Group, w consensus.Witness, reads []group.Read, q *wave.Request, a *wave.Answer) (replies []group.ReadReply, err error) {
	replies, *a, err = g.ReadWave(ctx, w, reads, q)
	a.Witnesses = make([]wave.Witness, len(q.TermsOf))
	for i, gid := range q.TermsOf {
		a.Witnesses[i] = wave.Witness(p.calls.Witness(gid))
	}
	return replies, err
}

// readAt has another node execute reads.
func (p *Peers) readAt(ctx context.Context, node string, k transport.Kind, gid shard.GID, reads []group.Read) ([]group.ReadReply, error) {
	req := rpc.NewRequest(64 + 64*len(reads))
	if k == transport.KindRead {
		req = rpc.AppendWitness(req, p.calls.Witness(gid))
	}
	req = wire.AppendUvarints(rpc.AppendReads(req, gid, reads), uint64(roomOf(reads)))
	r, err := rpc.Unwrap(p.calls.Net.Ask(ctx, node, k, req))
	return rpc.Decode(r, err, rpc.ReadReadReplies)
}

// readCall is what the requests for reads have in common.
type readCall struct {
	gid   shard.GID
	reads []group.Read
}

func decodeReadCall(r *wire.Reader) readCall {
	gid, reads := rpc.ReadReads(r)
	room := max(readRoom(r), kv.SmallRoom)
	for i := range reads {
		reads[i].Command.Room = room
	}
	return readCall{gid, reads}
}

// serveRead answers Read, and ReadWave, whose request and answer are longer.
func (p *Peers) serveRead(ctx context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
	w := rpc.ReadWitness(r)
	call := decodeReadCall(r)
	if r.Len() == 0 {
		return p.answerReads(ctx, r, call, b, func(g host.Group, reads []group.Read) ([]group.ReadReply, error) { return g.ReadFor(ctx, w, reads) })
	}
	q := wave.ReadRequest(r)
	var a wave.Answer
	b, err := p.answerReads(ctx, r, call, b, func(g host.Group, reads []group.Read) ([]group.ReadReply, error) {
		return p.readInWave(ctx, g, w, reads, &q, &a)
	})
	return a.Append(b), err
}

func (p *Peers) serveReadReplica(ctx context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
	return p.answerReads(ctx, r, decodeReadCall(r), b, func(g host.Group, reads []group.Read) ([]group.ReadReply, error) {
		return p.reader.Read(ctx, g, reads)
	})
}

func (p *Peers) answerReads(ctx context.Context, r *wire.Reader, call readCall, b []byte, read func(host.Group, []group.Read) ([]group.ReadReply, error)) ([]byte, error) {
	g, err := p.calls.Target(r, call.gid)
	if err != nil {
		return nil, err
	}
	lease := p.largeReads.Lease(nil)
	defer lease.Release()
	replies, err := withinRoom(ctx, lease, call.reads, func(reads []group.Read) ([]group.ReadReply, error) { return read(g, reads) })
	if err != nil {
		return nil, calls.Hinted(g, err)
	}
	return rpc.AppendReadReplies(b, replies), nil
}

// ReadReplica executes reads on any replica of a group; see router.Sender.
func (p *Peers) ReadReplica(ctx context.Context, node string, gid shard.GID, reads []group.Read) ([]group.ReadReply, error) {
	if node != p.calls.Self {
		return p.readAt(ctx, node, transport.KindReadReplica, gid, reads)
	}
	return p.readHere(ctx, gid, reads, func(g host.Group, reads []group.Read) ([]group.ReadReply, error) {
		return p.reader.Read(ctx, g, reads)
	})
}

// ReadStale executes reads on this node's replica as it stands; see router.Sender.
func (p *Peers) ReadStale(gid shard.GID, reads []group.Read, within time.Duration, since time.Time) (replies []group.ReadReply, age time.Duration, ok bool) {
	return p.reader.ReadStale(gid, reads, within, since)
}
