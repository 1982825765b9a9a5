package supervisor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
)

const (
	// balanceEvery is far longer than an election, so that a flapping host does
	// not move leaderships back and forth.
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
			if err := r.Transfer(ctx); err != nil && !errors.Is(err, consensus.ErrNotLeader) {
				s.cfg.Log.Warn("leadership not handed over", "of", sl.title, "reason", err)
			}
		})
	}
	wg.Wait()
}

// balanceLeaders transfers groups, one at a time, to nodes that lead fewer.
// Otherwise the first node to be up after a restart would keep all of them.
func (s *Supervisor) balanceLeaders(ctx context.Context) {
	for wake.Sleep(ctx, balanceEvery) {
		gid, targets := uneven(s.cfg.Dir.Node(), s.peers.Table().Leaders, s.liveVoters)
		if len(targets) == 0 {
			continue
		}
		s.cfg.Log.Info("hands a group over: this node leads more than others", "group", gid, "to", targets)
		s.handOver(ctx, gid, targets...)
	}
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

// liveVoters returns the nodes of the voters that answer and whose disks are not slow.
func (s *Supervisor) liveVoters(gid shard.GID) (nodes []string) {
	if g := s.Group(gid); g != nil {
		for _, m := range g.Raft().Servers {
			if node := shard.NodeOf(m.ID); m.Voter && s.peers.Table().Nodes[node].Answers && !s.cfg.SlowDisk(node) {
				nodes = append(nodes, node)
			}
		}
	}
	return nodes
}

// uneven returns a group that a node leads though another of its voters' nodes
// leads at least two groups fewer, and the nodes that lead fewest of those.
func uneven(self string, leaders map[shard.GID]string, voters func(shard.GID) []string) (gid shard.GID, targets []string) {
	leads := map[string]int{}
	for g, node := range leaders {
		if g != 0 {
			leads[node]++
		}
	}
	least := leads[self] - 1
	for _, g := range slices.Sorted(maps.Keys(leaders)) {
		if g == 0 || leaders[g] != self {
			continue
		}
		for _, node := range voters(g) {
			switch {
			case leads[node] < least:
				gid, targets, least = g, []string{node}, leads[node]
			case leads[node] == least && g == gid:
				targets = append(targets, node)
			}
		}
	}
	return gid, targets
}
