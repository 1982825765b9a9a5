package supervisor

import (
	"context"
	"maps"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
)

// A node begins at most maxChains chains of hand-overs in chainPeriod. It cannot tell whether the
// node at the end is fit to lead, and if that is not, the surplus would go round for ever.
const (
	maxChains   = 6
	chainPeriod = time.Hour
)

// balanceLeaders transfers groups, one at a time, towards nodes that lead fewer.
// Otherwise the first node to be up after a restart would keep all of them.
func (s *Supervisor) balanceLeaders(ctx context.Context) {
	var chains []time.Time // when this node began them
	for wake.Sleep(ctx, balanceEvery) {
		self := s.cfg.Dir.Node()
		leaders := s.peers.Table().Leaders
		if gid, targets := uneven(self, leaders, s.liveVoters); len(targets) > 0 {
			s.cfg.Log.Info("hands a group over: this node leads more than others", "group", gid, "to", targets)
			s.handOver(ctx, gid, targets...)
			continue
		}
		chains = slices.DeleteFunc(chains, func(at time.Time) bool { return time.Since(at) >= chainPeriod })
		if gid, target := startOfChain(self, leaders, s.liveVoters); target != "" && len(chains) < maxChains {
			s.cfg.Log.Info("hands a group to a node that can pass another on: this node leads more than others", "group", gid, "to", target)
			s.handOver(ctx, gid, target)
			chains = append(chains, time.Now())
		}
	}
}

// groupsByLeader returns the groups that each node leads, ascending and without the ctrler.
func groupsByLeader(leaders map[shard.GID]string) map[string][]shard.GID {
	led := map[string][]shard.GID{}
	for _, gid := range slices.Sorted(maps.Keys(leaders)) {
		if gid != 0 {
			led[leaders[gid]] = append(led[leaders[gid]], gid)
		}
	}
	return led
}

// uneven returns a group that a node leads though another of its voters' nodes
// leads at least two groups fewer, and the nodes that lead fewest of those.
func uneven(self string, leaders map[shard.GID]string, voters func(shard.GID) []string) (gid shard.GID, targets []string) {
	led := groupsByLeader(leaders)
	least := len(led[self]) - 1
	for _, g := range led[self] {
		for _, node := range voters(g) {
			switch leads := len(led[node]); {
			case leads < least:
				gid = g
				targets = []string{node}
				least = leads
			case leads == least && g == gid:
				targets = append(targets, node)
			}
		}
	}
	return gid, targets
}

// startOfChain returns the first hand-over of a shortest chain from self to a node that leads at least
// two groups fewer; target is "" if there is none. Each node between them leads one fewer than self,
// so it has the surplus next and a shorter chain. Without such chains the leaders are as even as the voters allow.
func startOfChain(self string, leaders map[shard.GID]string, voters func(shard.GID) []string) (gid shard.GID, target string) {
	type handOver struct {
		gid shard.GID
		to  string
	}
	led := groupsByLeader(leaders)
	firsts := map[string]handOver{self: {}} // of the chain to each node that the search has reached
	for queue := []string{self}; len(queue) > 0; queue = queue[1:] {
		from := queue[0]
		for _, g := range led[from] {
			for _, to := range voters(g) {
				if _, reached := firsts[to]; reached {
					continue
				}
				first := firsts[from]
				if from == self {
					first = handOver{g, to}
				}
				firsts[to] = first
				switch fewer := len(led[self]) - len(led[to]); {
				case fewer >= 2:
					return first.gid, first.to
				case fewer == 1:
					queue = append(queue, to)
				}
			}
		}
	}
	return 0, ""
}
