package rebalance

import (
	"context"
	"errors"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/local/datadir"
	"shardkv/node/local/supervisor"
)

var _ supervisor.Assignments = (*Service)(nil)

// Assigned implements supervisor.Assignments.
func (s *Service) Assigned() (gids []shard.GID, known bool) {
	reg := s.cfg.Peers.Registry()
	return reg.Layout.Assigned(s.cfg.Name), reg.Cluster.ID != ""
}

// Dispose implements supervisor.Assignments.
func (s *Service) Dispose(ctx context.Context, gid shard.GID, id datadir.ReplicaID, closed bool) layout.Disposal {
	r := layout.Replica{Host: s.cfg.Name, GID: gid, Server: id.ServerID, Epoch: id.Epoch, Generation: id.Generation(), Closed: closed}
	var m *layout.Membership
	if l := s.cfg.Peers.Registry().Layout; !l.IsRetired(gid) {
		own, known := s.cfg.Replicas.History(gid)
		if id.ServerID == "" || !known || !l.Unassigned(s.cfg.Name, gid) {
			return layout.Keep
		}
		var err error
		m, err = askLeader(ctx, s, gid, membershipCall, gid)
		if err != nil {
			return layout.Keep
		}
		if m != nil && m.Diverged(r, own) {
			s.cfg.Replicas.Diverged(gid)
			return layout.Keep
		}
	}
	return s.cfg.Peers.Registry().Layout.Dispose(r, m)
}

// serveMembership answers for a Raft group that this node leads.
func (s *Service) serveMembership(ctx context.Context, _ string, gid shard.GID) (*layout.Membership, error) {
	id := s.cfg.Replicas.ReplicaID(gid)
	st, err := s.statusAfterBarrier(ctx, gid)
	if err != nil {
		return nil, err
	}
	if !st.Ready || !st.Committed() {
		return nil, errors.New("the leader or the membership is changing")
	}
	reg := s.cfg.Peers.Registry()
	m := layout.Membership{GID: gid, Epoch: id.Epoch, Generation: id.Generation(), Voters: reg.Hosts.Wanted(reg.Cluster, gid)}
	for _, server := range st.Servers {
		m.Servers = append(m.Servers, layout.Server{ID: server.ID, Host: s.cfg.Peers.Name(shard.NodeOf(server.ID)), Voter: server.Voter})
	}
	m.History = s.cfg.Replicas.HistoryToSend(gid)
	return &m, nil
}

func (s *Service) statusAfterBarrier(ctx context.Context, gid shard.GID) (consensus.Status, error) {
	if c := s.cfg.Replicas.Ctrler(); gid == 0 && c != nil {
		_, err := c.Newest(ctx)
		return c.Status(), err
	}
	if g := s.cfg.Replicas.Group(gid); g != nil {
		_, err := g.Read(ctx, nil)
		return g.Raft(), err
	}
	return consensus.Status{}, errNoLeader
}
