package transfer

import (
	"context"
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/rpc"
	"shardkv/node/peers/topology"
)

// Only a donor's leader can freeze a shard, slow its writers or drop it. If the link to that leader is
// broken, another node passes the recipient's calls on. Any of them may be repeated or late.

const (
	// maxForwarded is how many calls a node passes on at once.
	maxForwarded = 16
	// maxIntermediaries is how many nodes without a replica are tried for one call.
	maxIntermediaries = 3
)

// reaches says whether a group has a leader that answers this node.
func reaches(t *topology.Table, gid shard.GID) bool {
	return slices.Contains(topology.Holding(t, gid), t.Leaders[gid])
}

// replicas returns the nodes of a group that answer, its leader first. Otherwise this node comes
// last, since its replica falls behind if the link to the leader is broken.
func (x *Service) replicas(t *topology.Table, gid shard.GID) []string {
	rank := map[string]int{x.Calls.Self: 1}
	rank[t.Leaders[gid]] = -1
	nodes := slices.Clone(topology.Holding(t, gid))
	slices.SortStableFunc(nodes, func(a, b string) int { return rank[a] - rank[b] })
	return nodes
}

// intermediaries returns some nodes without a replica, if a group's leader does not answer.
// The order of the map varies the choice.
func (x *Service) intermediaries(t *topology.Table, gid shard.GID) (nodes []string) {
	if reaches(t, gid) {
		return nil
	}
	for id, n := range t.Nodes {
		if n.Answers && id != x.Calls.Self && !slices.Contains(topology.Holding(t, gid), id) && len(nodes) < maxIntermediaries {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// forward has send pass a call on to a group's leader, and says whether that has succeeded.
// Otherwise this node answers the call itself.
func (x *Service) forward(ctx context.Context, from string, gid shard.GID, send func(ctx context.Context, leader string) error) bool {
	t := x.Calls.Table()
	leader := t.Leaders[gid]
	if leader == x.Calls.Self || leader == from || !reaches(t, gid) {
		return false
	}
	select {
	case x.forwarded <- struct{}{}:
		defer func() { <-x.forwarded }()
	default:
		return false
	}
	ctx, cancel := x.Calls.WhileLeading(ctx, gid, leader)
	defer cancel()
	return send(ctx, leader) == nil
}

func (x *Service) forwardPull(ctx context.Context, from string, want rpc.PullRequest) (raw []byte, ok bool) {
	ok = x.forward(ctx, from, want.GID, func(ctx context.Context, leader string) (err error) {
		raw, _, err = x.chunksFrom(ctx, leader, want)
		return err
	})
	return raw, ok
}

func (x *Service) forwardDrop(ctx context.Context, from string, body []byte) (answer []byte, ok bool) {
	gid := shard.ReadGID(wire.NewReader(body))
	ok = x.forward(ctx, from, gid, func(ctx context.Context, leader string) error {
		r, err := x.Calls.Ask(ctx, leader, transport.KindDrop, append(rpc.NewRequest(len(body)), body...), x.dropHere)
		if err == nil {
			answer = r.Rest()
		}
		return err
	})
	return answer, ok
}
