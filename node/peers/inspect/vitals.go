package inspect

import (
	"context"
	"slices"
	"time"

	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/migrate/pace"
	"shardkv/node/peers/peercall"
	"shardkv/node/peers/rpc"
	"shardkv/node/peers/topology"
)

// Vitals asks the node of a server for its clock and its disk.
func (x *Service) Vitals(ctx context.Context, serverID string) (group.Vitals, error) {
	r, err := x.Calls.Ask(ctx, shard.NodeOf(serverID), transport.KindVitals, rpc.NewRequest(0), x.vitalsHere)
	return rpc.Decode(r, err, rpc.ReadVitals)
}

func (x *Service) vitalsHere(_ context.Context, r *wire.Reader) ([]byte, error) {
	return rpc.AppendVitals(nil, group.Vitals{Wall: x.Steady(), Disk: x.Calls.Host.Disk()}), r.Close()
}

// Term asks a server of a group (0: the ctrler) for its current term; see
// consensus.Config.Terms.
func (x *Service) Term(ctx context.Context, gid shard.GID, serverID string) (uint64, error) {
	if shard.NodeOf(serverID) == x.Calls.Self {
		return x.termHere(gid, serverID)
	}
	r, err := rpc.Unwrap(x.Calls.Net.Ask(ctx, shard.NodeOf(serverID), transport.KindTerms, rpc.TermRequest(gid, serverID)))
	term, err := rpc.Decode(r, err, (*wire.Reader).Uvarint)
	if err == nil && term == 0 {
		return 0, rpc.ErrNoReplica
	}
	return term, err
}

// termHere returns the term of one of this node's replicas. It waits for nothing:
// see transport.HandleQuick.
func (x *Service) termHere(gid shard.GID, serverID string) (uint64, error) {
	if gid == 0 {
		if c, ok := x.Calls.Host.Ctrler(); ok && c.ServerID() == serverID {
			return c.Term(), nil
		}
		return 0, rpc.ErrNoReplica
	}
	if g, ok := x.Calls.Host.Group(gid); ok && g.ServerID() == serverID {
		return g.Term(), nil
	}
	return 0, rpc.ErrNoReplica
}

// latenciesTimeout is how long a node may take to answer: it is asked again soon.
const latenciesTimeout = 200 * time.Millisecond

// Latencies returns, by node, how long client commands took in the groups led there,
// from every node that holds a replica of one of these groups and answers.
func (x *Service) Latencies(ctx context.Context, gids []shard.GID) map[string]pace.Latencies {
	var nodes []string
	for _, gid := range gids {
		nodes = append(nodes, topology.Holding(x.Calls.Table(), gid)...)
	}
	slices.Sort(nodes)
	ctx, cancel := context.WithTimeout(ctx, latenciesTimeout)
	defer cancel()
	return peercall.Gather(ctx, slices.Compact(nodes), func(ctx context.Context, node string) (pace.Latencies, error) {
		r, err := x.Calls.Ask(ctx, node, transport.KindLatencies, rpc.NewRequest(0), x.latenciesHere)
		return rpc.Decode(r, err, pace.ReadLatencies)
	})
}

// latenciesHere adds up what this node's replicas counted.
func (x *Service) latenciesHere(_ context.Context, r *wire.Reader) ([]byte, error) {
	var sum pace.Latencies
	for _, o := range x.Calls.Host.Offers() {
		if g, ok := x.Calls.Host.Group(o.GID); ok {
			sum.Add(g.Latencies())
		}
	}
	return sum.Append(nil), r.Close()
}
