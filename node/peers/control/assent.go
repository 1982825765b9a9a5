package control

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/migrate"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/rpc"
)

// Promise delivers a bootstrap message to the ctrler of another node.
func (x *Service) Promise(ctx context.Context, node string, message []byte) error {
	_, err := rpc.Unwrap(x.Calls.Net.Ask(ctx, node, transport.KindPromise, append(rpc.NewRequest(len(message)), message...)))
	return err
}

func (x *Service) servePromise(_ context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
	c, err := x.Calls.Ctrler()
	if err != nil {
		return nil, err
	}
	return b, c.Receive(slices.Clone(r.Rest()))
}

// Assent asks the leader of a group whether it is formed and how far it is.
func (x *Service) Assent(ctx context.Context, gid shard.GID) (ctrler.Assent, error) {
	req := rpc.GroupRequest(gid)
	r, err := x.Calls.AtLeader(ctx, gid, transport.KindAssent, req, x.assentHere)
	a, err := rpc.Decode(r, err, rpc.ReadAssent)
	if err != nil {
		return ctrler.Assent{}, err
	}
	if a.GID != gid {
		return ctrler.Assent{}, fmt.Errorf("assent of group %d instead of %d", a.GID, gid)
	}
	return a, nil
}

// assentHere answers for a group that this node leads: a read barrier proves it.
func (x *Service) assentHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	gid, g, err := x.Calls.Named(r)
	if err != nil {
		return nil, err
	}
	if _, err := g.Read(ctx, nil); err != nil {
		return nil, calls.Hinted(g, err)
	}
	_, view, _ := g.Published()
	a := ctrler.Assent{AutoJoin: x.AutoJoin}
	a.GID, a.Epoch, a.Config = gid, g.Epoch(), view.Num()
	for _, s := range g.Raft().Servers {
		a.Members = append(a.Members, x.Name(shard.NodeOf(s.ID)))
	}
	slices.Sort(a.Members)
	a.Members = slices.Compact(a.Members)
	return rpc.AppendAssent(nil, a), nil
}

// GroupReport asks any replica of a group how far the group is, its leader first.
func (x *Service) GroupReport(ctx context.Context, gid shard.GID) (placement.Report, error) {
	t := x.Calls.Table()
	nodes := []string{}
	if l := t.Leaders[gid]; l != "" {
		nodes = append(nodes, l)
	}
	for _, h := range t.Holders[gid] {
		if !slices.Contains(nodes, h.Node) {
			nodes = append(nodes, h.Node)
		}
	}
	errs := []error{fmt.Errorf("group %d: %w", gid, calls.ErrNoLeader)}
	for _, node := range nodes {
		r, err := x.Calls.Ask(ctx, node, transport.KindProgress, rpc.GroupRequest(gid), x.progressHere)
		report, err := rpc.Decode(r, err, placement.ReadReport)
		if err == nil {
			return report, nil
		}
		errs = append(errs, err)
	}
	return placement.Report{}, errors.Join(errs...)
}

func (x *Service) progressHere(_ context.Context, r *wire.Reader) ([]byte, error) {
	gid, g, err := x.Calls.Named(r)
	if err != nil {
		return nil, err
	}
	_, view, _ := g.Published()
	report := placement.Report{GID: gid, Epoch: g.Epoch(), Config: view.Num()}
	for s := range view.Shards() {
		h := view.Shard(shard.ID(s))
		if h.Status == migrate.Pulling && !slices.Contains(report.Pulling, h.Peer) {
			report.Pulling = append(report.Pulling, h.Peer)
		}
	}
	slices.Sort(report.Pulling)
	return report.Append(nil), nil
}
