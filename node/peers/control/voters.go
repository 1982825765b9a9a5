package control

import (
	"context"

	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/rpc"
)

// Remove tells the leader of a group to take a server out of it.
func (x *Service) Remove(ctx context.Context, gid shard.GID, serverID string) error {
	req := wire.AppendString(rpc.GroupRequest(gid), serverID)
	_, err := x.Calls.AtLeader(ctx, gid, transport.KindRemove, req, x.removeHere)
	return err
}

func (x *Service) removeHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	gid, server := shard.ReadGID(r), r.String()
	if gid == 0 {
		c, err := x.Calls.CtrlerTarget(r)
		if err != nil {
			return nil, err
		}
		return nil, c.Remove(ctx, server)
	}
	g, err := x.Calls.Target(r, gid)
	if err != nil {
		return nil, err
	}
	return nil, calls.Hinted(g, g.Remove(ctx, server))
}

// RemoveNodes has the ctrler record that the nodes with these ids are gone for
// good. It may be repeated. Errors as with Change.
func (x *Service) RemoveNodes(ctx context.Context, ids []string) error {
	_, err := x.Calls.AtLeader(ctx, 0, transport.KindRemoveNodes, wire.AppendStrings(rpc.NewRequest(0), ids), x.removeNodesHere)
	return err
}

func (x *Service) removeNodesHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	ids := r.Strings()
	c, err := x.Calls.CtrlerTarget(r)
	if err != nil {
		return nil, err
	}
	return nil, c.RemoveNodes(ctx, ids)
}
