package peers

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
)

// Read executes reads on a group's replica on a node; see router.Sender.
func (p *Peers) Read(ctx context.Context, node string, gid shard.GID, reads []group.Read) ([]group.ReadReply, error) {
	if node != p.cfg.Self {
		return p.readAt(ctx, node, kindRead, gid, reads)
	}
	g, err := p.replica(gid)
	if err != nil {
		return nil, err
	}
	replies, err := g.Read(ctx, reads)
	if err != nil {
		return nil, local(g, err)
	}
	return replies, nil
}

// readAt has another node execute reads.
func (p *Peers) readAt(ctx context.Context, node string, k transport.Kind, gid shard.GID, reads []group.Read) ([]group.ReadReply, error) {
	req := request(64 + 64*len(reads))
	if k == kindRead {
		req = appendWitness(req, p.witness(gid))
	}
	r, err := unwrap(p.cfg.Net.Ask(ctx, node, k, appendReads(req, gid, reads)))
	if err != nil {
		return nil, err
	}
	replies := readReadReplies(r)
	return replies, done(r)
}

// witness is what this node's replica of a group says of its term now; none if
// there is no replica.
func (p *Peers) witness(gid shard.GID) (w consensus.Witness) {
	if g, ok := p.cfg.Local.Group(gid); ok {
		w.Server, w.Term = g.ServerID(), g.Term()
	}
	return w
}

func appendWitness(b []byte, w consensus.Witness) []byte {
	return binary.AppendUvarint(wire.AppendString(b, w.Server), w.Term)
}

func readWitness(r *wire.Reader) consensus.Witness {
	return consensus.Witness{Server: r.String(), Term: r.Uvarint()}
}

func appendReads(b []byte, gid shard.GID, reads []group.Read) []byte {
	b = binary.AppendUvarint(b, uint64(gid))
	b = binary.AppendUvarint(b, uint64(len(reads)))
	for _, read := range reads {
		b = read.Command.Append(binary.AppendUvarint(b, uint64(read.Shard)))
	}
	return b
}

func readReads(r *wire.Reader) (shard.GID, []group.Read) {
	gid := shard.ReadGID(r)
	n := bounded(r, 3, maxReads)
	reads := make([]group.Read, 0, n)
	args := make([][]byte, 0, n)
	for range n {
		read := group.Read{Shard: shard.ReadID(r)}
		read.Command, args = kv.ReadCommand(args, r)
		if r.Err() == nil && read.Command.IsWrite() {
			r.Fail("%s is no read", read.Command.Name())
		}
		reads = append(reads, read)
		if r.Err() != nil {
			return gid, nil
		}
	}
	return gid, reads
}

// appendReadReplies writes replies, of which a group gives no more than fit a message.
func appendReadReplies(b []byte, replies []group.ReadReply) []byte {
	size := binary.MaxVarintLen32
	for i := range replies {
		size += 1 + replies[i].Reply.Size()
	}
	b = binary.AppendUvarint(slices.Grow(b, size), uint64(len(replies)))
	for _, reply := range replies {
		b = append(b, byte(reply.Code))
		if reply.Code == machine.OK {
			b = reply.Reply.Append(b)
		} else {
			b = binary.AppendUvarint(b, uint64(reply.Ask))
		}
	}
	return b
}

func readReadReplies(r *wire.Reader) []group.ReadReply {
	n := bounded(r, 1, maxReads)
	replies := make([]group.ReadReply, 0, n)
	for range n {
		reply := group.ReadReply{Code: readCode(r)}
		if reply.Code == machine.OK {
			reply.Reply = kv.ReadReply(r)
		} else {
			reply.Ask = shard.ReadGID(r)
		}
		replies = append(replies, reply)
		if r.Err() != nil {
			return nil
		}
	}
	return replies
}

func readCode(r *wire.Reader) machine.Code {
	c := machine.Code(r.Byte())
	if c > machine.Misrouted {
		r.Fail("code %d", c)
	}
	return c
}

func (p *Peers) serveRead(ctx context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
	w := readWitness(r)
	return p.answerReads(r, b, func(g Group, reads []group.Read) ([]group.ReadReply, error) { return g.ReadFor(ctx, w, reads) })
}

func (p *Peers) serveReadReplica(ctx context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
	return p.answerReads(r, b, func(g Group, reads []group.Read) ([]group.ReadReply, error) { return p.readReplica(ctx, g, reads) })
}

func (p *Peers) answerReads(r *wire.Reader, b []byte, read func(Group, []group.Read) ([]group.ReadReply, error)) ([]byte, error) {
	gid, reads := readReads(r)
	if err := r.Close(); err != nil {
		return nil, err
	}
	g, err := p.replica(gid)
	if err != nil {
		return nil, err
	}
	replies, err := read(g, reads)
	if err != nil {
		return nil, hinted(g, err)
	}
	return appendReadReplies(b, replies), nil
}

// Walk looks at keys of a shard on a group's replica on a node; see router.Sender.
func (p *Peers) Walk(ctx context.Context, node string, gid shard.GID, w group.Walk) (group.Page, error) {
	if node != p.cfg.Self {
		req := binary.AppendUvarint(request(32), uint64(gid))
		for _, v := range []uint64{uint64(w.Shard), w.Position, uint64(max(0, w.Limit))} {
			req = binary.AppendUvarint(req, v)
		}
		r, err := unwrap(p.cfg.Net.Ask(ctx, node, kindWalk, wire.AppendBool(req, w.CountOnly)))
		if err != nil {
			return group.Page{}, err
		}
		page := readPage(r)
		return page, done(r)
	}
	g, err := p.replica(gid)
	if err != nil {
		return group.Page{}, err
	}
	page, err := g.Walk(ctx, w)
	return page, local(g, err)
}

func (p *Peers) serveWalk(ctx context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
	gid, w := shard.ReadGID(r), group.Walk{Shard: shard.ReadID(r), Position: r.Uvarint(), Limit: r.Int(maxKeys), CountOnly: r.Bool()}
	if err := r.Close(); err != nil {
		return nil, err
	}
	g, err := p.replica(gid)
	if err != nil {
		return nil, err
	}
	page, err := g.Walk(ctx, w)
	if err != nil {
		return nil, hinted(g, err)
	}
	if len(page.Keys) > maxKeys {
		return nil, fmt.Errorf("page of %d keys", len(page.Keys))
	}
	return appendPage(b, page), nil
}

func appendPage(b []byte, page group.Page) []byte {
	b = binary.AppendUvarint(append(b, byte(page.Code)), uint64(page.Ask))
	b = wire.AppendBool(b, page.Done)
	b = binary.AppendUvarint(b, page.Next)
	b = binary.AppendUvarint(b, uint64(page.Num))
	b = binary.AppendUvarint(b, uint64(len(page.Keys)))
	for _, key := range page.Keys {
		b = wire.AppendBytes(b, key)
	}
	return b
}

func readPage(r *wire.Reader) group.Page {
	page := group.Page{Code: readCode(r), Ask: shard.ReadGID(r), Done: r.Bool(), Next: r.Uvarint(), Num: r.Int(1 << 40)}
	for range bounded(r, 1, maxKeys) {
		page.Keys = append(page.Keys, r.Bytes())
	}
	return page
}
