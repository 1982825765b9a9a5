package inspect

import (
	"context"
	"encoding/binary"
	"fmt"

	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/host"
	"shardkv/node/peers/rpc"
)

// HashSpan asks a server for the hashes of a span of its shards; see
// group.Group.HashSpan. Another replica in its place refuses.
func (x *Service) HashSpan(ctx context.Context, serverID string, gid shard.GID, pin string, index uint64, span group.Span) ([]group.ShardHash, error) {
	req := rpc.HashRequest{GID: gid, Server: serverID, Pin: pin, Index: index, Span: span}
	r, err := x.Calls.Ask(ctx, shard.NodeOf(serverID), transport.KindHashSpan, req.Append(rpc.NewRequest(128)), x.hashSpanHere)
	return rpc.Decode(r, err, rpc.ReadHashes)
}

func (x *Service) hashSpanHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	w := rpc.ReadHashRequest(r)
	g, err := x.server(r, w.GID, w.Server)
	if err != nil {
		return nil, err
	}
	list, err := g.HashSpan(ctx, w.Pin, w.Index, w.Span)
	return rpc.AppendHashes(nil, list), err
}

// Condemn brings a charge to the server that it is against; see
// group.Group.Condemn. Another replica in its place refuses.
func (x *Service) Condemn(ctx context.Context, serverID string, gid shard.GID, charge group.Charge) error {
	req := rpc.QuarantineRequest{GID: gid, Server: serverID, Charge: charge}
	_, err := x.Calls.Ask(ctx, shard.NodeOf(serverID), transport.KindCondemn, req.Append(rpc.NewRequest(512)), x.condemnHere)
	return err
}

func (x *Service) condemnHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	a := rpc.ReadQuarantineRequest(r)
	g, err := x.server(r, a.GID, a.Server)
	if err != nil {
		return nil, err
	}
	return nil, g.Condemn(ctx, a.Charge)
}

// server returns this node's replica of a group if it has that id.
func (x *Service) server(r *wire.Reader, gid shard.GID, id string) (host.Group, error) {
	g, err := x.Calls.Target(r, gid)
	if err == nil && g.ServerID() != id {
		err = fmt.Errorf("%w: it is %s here", rpc.ErrNoReplica, g.ServerID())
	}
	return g, err
}

// Pin has a node's replica of a group keep what it has applied readable; see
// group.Group.Pin. The node may be named by its id or by that of its server.
func (x *Service) Pin(ctx context.Context, node string, gid shard.GID) (name string, index uint64, err error) {
	r, err := x.Calls.Ask(ctx, shard.NodeOf(node), transport.KindPin, rpc.GroupRequest(gid), x.pinHere)
	if err != nil {
		return "", 0, err
	}
	name, index = r.String(), r.Uvarint()
	return name, index, rpc.Finish(r)
}

func (x *Service) pinHere(_ context.Context, r *wire.Reader) ([]byte, error) {
	_, g, err := x.Calls.Named(r)
	if err != nil {
		return nil, err
	}
	name, index, err := g.Pin()
	return binary.AppendUvarint(wire.AppendString(nil, name), index), err
}

// Hashes asks a node for the content hashes of its replica's shards at a log
// index at or above that of the pin.
func (x *Service) Hashes(ctx context.Context, node string, gid shard.GID, pin string, index uint64) ([]group.ShardHash, error) {
	req := wire.AppendString(rpc.GroupRequest(gid), pin)
	r, err := x.Calls.Ask(ctx, node, transport.KindHashes, binary.AppendUvarint(req, index), x.hashesHere)
	return rpc.Decode(r, err, rpc.ReadHashes)
}

func (x *Service) hashesHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	gid, pin, index := shard.ReadGID(r), r.String(), r.Uvarint()
	g, err := x.Calls.Target(r, gid)
	if err != nil {
		return nil, err
	}
	list, err := g.Hashes(ctx, pin, index)
	return rpc.AppendHashes(nil, list), err
}
