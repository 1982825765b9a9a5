package supervisor

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
)

const (
	// balanceEvery is far longer than an election, so that the reports show the last hand-over.
	balanceEvery    = 20 * time.Second
	balanceTimeout  = 5 * time.Second
	stepDownTimeout = 3 * time.Second
	masterEvery     = time.Second
)

// StepDown transfers every leadership of this node to another voter.
func (s *Supervisor) StepDown() {
	ctx, cancel := context.WithTimeout(context.Background(), stepDownTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, sl := range s.all() {
		r := sl.state.Load().replica
		if r == nil || !r.Raft().Leading || len(r.Raft().Servers) < 2 {
			continue
		}
		wg.Go(func() {
			if err := s.transfer(ctx, r); err != nil && !errors.Is(err, consensus.ErrNotLeader) {
				s.cfg.Log.Warn("leadership not handed over", "of", sl.title, "reason", err)
			}
		})
	}
	wg.Wait()
}

// transfer gives a leadership to a steady voter, or to any other if none takes it.
func (s *Supervisor) transfer(ctx context.Context, r replica) error {
	var heirs []string
	for _, m := range r.Raft().Servers {
		if s.mayLead(m) {
			heirs = append(heirs, m.ID)
		}
	}
	if len(heirs) > 0 && r.Transfer(ctx, heirs...) == nil {
		return nil
	}
	return r.Transfer(ctx)
}

// followMaster transfers a cluster's only group to the node that has the Sentinel clients.
func (s *Supervisor) followMaster(ctx context.Context) {
	var last string
	for wake.Sleep(ctx, wake.Together(masterEvery)) {
		gid, master := s.awayFromMaster()
		// A master that has stepped down to stop is no longer named in the next round.
		confirmed := master != "" && master == last
		last = master
		if confirmed && s.handOver(ctx, gid, master) {
			// A master that loses the lead again meanwhile follows the leader instead.
			wake.Sleep(ctx, balanceEvery)
			last = ""
		}
	}
}

// awayFromMaster returns the cluster's only group and the Sentinel master, if this node leads
// the group and the master is another voter that is to stay.
func (s *Supervisor) awayFromMaster() (gid shard.GID, master string) {
	t, self := s.peers.Table(), s.cfg.Dir.Node()
	if len(t.Config.Groups) != 1 {
		return 0, ""
	}
	gid = t.Config.GIDs()[0]
	master = s.cfg.Master()
	if t.Leaders[gid] != self || master == self || !slices.Contains(s.liveVoters(gid), master) {
		return 0, ""
	}
	if s.peers.Registry().Layout.Unassigned(t.Nodes[master].Name, gid) {
		return 0, ""
	}
	return gid, master
}

// handOver transfers a group to one of these nodes. tried is false if none is fit to lead.
func (s *Supervisor) handOver(ctx context.Context, gid shard.GID, nodes ...string) (tried bool) {
	g := s.Group(gid)
	if g == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, balanceTimeout)
	defer cancel()
	err := g.HandOver(ctx, func(server string) bool {
		wanted := slices.Contains(nodes, shard.NodeOf(server))
		tried = tried || wanted
		return wanted
	})
	if err != nil {
		s.cfg.Log.Warn("leadership stays", "group", gid, "reason", err)
	}
	return tried
}

// mayLead says whether a server is a voter on a steady node, whose link and disk are not known to be bad.
func (s *Supervisor) mayLead(m consensus.Server) bool {
	node := shard.NodeOf(m.ID)
	return m.Voter && !m.LosesPackets && s.peers.Table().Nodes[node].Steady() && !s.cfg.SlowDisk(node)
}

// liveVoters returns the nodes of the voters that may lead.
func (s *Supervisor) liveVoters(gid shard.GID) (nodes []string) {
	for _, m := range s.servers(gid) {
		if s.mayLead(m) {
			nodes = append(nodes, shard.NodeOf(m.ID))
		}
	}
	return nodes
}

// servers returns a group's members, as this node's replica or else its leader's report has them.
func (s *Supervisor) servers(gid shard.GID) []consensus.Server {
	if g := s.Group(gid); g != nil {
		return g.Raft().Servers
	}
	t := s.peers.Table()
	for _, held := range t.Holders[gid] {
		if held.Node == t.Leaders[gid] {
			return held.Servers
		}
	}
	return nil
}
