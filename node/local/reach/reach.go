// Package reach tells a node that is cut off from one whose cluster has lost a group,
// and whether its Raft groups have its votes.
//
// CutOff counts voters that answer and not leaders, so an election changes nothing. A node
// cannot know whether those it misses are dead or apart, so it judges by how much is missing.
package reach

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/peers/topology"
)

// CutOff returns why clients would do better at another node, or nil.
func CutOff(t *topology.Table) error {
	if t.Config.Num == 0 {
		return errors.New("no configuration is known")
	}
	for _, gid := range GroupsInUse(t) {
		if err := cutOffFrom(t, gid); err != nil {
			return err
		}
	}
	lost := 0
	for gid := range t.Config.Groups {
		if !majority(t, gid) {
			lost++
		}
	}
	ctrler := majority(t, 0)
	reached := len(t.Config.Groups) - lost
	switch {
	case reached > lost, lost == 0:
	case reached == lost && ctrler:
	case lost == 1 && (ctrler || reached > 0) && !alone(t):
	case reached > 0 && whole(t, 0): // Two of its hosts may be an island; with all, the groups are more likely down.
	default:
		return fmt.Errorf("this node is cut off: it reaches a majority of %d of %d groups", reached, len(t.Config.Groups))
	}
	return nil
}

// cutOffFrom returns an error if a group works, but this node cannot use it.
func cutOffFrom(t *topology.Table, gid shard.GID) error {
	if majority(t, gid) {
		if leader, ok := deafLeader(t, gid); ok {
			return fmt.Errorf("this node is cut off from %s, which leads group %d", leader.Name, gid)
		}
		return nil
	}
	if majorityRuns(t, gid) {
		return fmt.Errorf("this node is cut off from most voters of group %d", gid)
	}
	return nil
}

// GroupsInUse lists the groups that clients depend on: those in the config, and those
// that have left it but still serve shards. The ctrler has no shards, so it is never listed.
func GroupsInUse(t *topology.Table) []shard.GID {
	gids := t.Config.GIDs()
	for gid, replicas := range t.Holders {
		_, inConfig := t.Config.Groups[gid]
		if !inConfig && servesShards(replicas) {
			gids = append(gids, gid)
		}
	}
	return gids
}

// servesShards judges a group by its most advanced replica, since one behind a broken link is out of date.
func servesShards(replicas []topology.Held) bool {
	newest := slices.MaxFunc(replicas, func(a, b topology.Held) int { return cmp.Compare(a.Applied, b.Applied) })
	for status, shards := range newest.States {
		if shards > 0 && migrate.Status(status).Serves() {
			return true
		}
	}
	return false
}

// Quorum says whether the node reaches a majority of most groups. The ctrler breaks a tie,
// so this holds on at most one side of a partition.
func Quorum(t *topology.Table) bool {
	reached := 0
	for gid := range t.Config.Groups {
		if majority(t, gid) {
			reached++
		}
	}
	lost := len(t.Config.Groups) - reached
	return reached > lost || reached == lost && majority(t, 0)
}

// AnyGroup says whether the node reaches a majority of some group in use.
func AnyGroup(t *topology.Table) bool {
	for _, gid := range GroupsInUse(t) {
		if majority(t, gid) {
			return true
		}
	}
	return false
}

// majority says whether most voters of a Raft group answer.
func majority(t *topology.Table, gid shard.GID) bool {
	return slices.ContainsFunc(t.Holders[gid], func(h topology.Held) bool {
		heard, voters := answering(t, h)
		return heard > voters/2
	})
}

// majorityRuns says whether most voters of a Raft group answer this node, or are heard by others.
func majorityRuns(t *topology.Table, gid shard.GID) bool {
	return slices.ContainsFunc(t.Holders[gid], func(h topology.Held) bool {
		running, voters := answering(t, h)
		for _, s := range h.Servers {
			if s.Voter && t.Nodes[shard.NodeOf(s.ID)].Deaf() {
				running++
			}
		}
		return running > voters/2
	})
}

// deafLeader returns a leader that some replica follows and that does not answer this node.
// Every replica counts: the one on this node knows no leader if the link to it is broken.
func deafLeader(t *topology.Table, gid shard.GID) (leader topology.Node, ok bool) {
	for _, h := range t.Holders[gid] {
		if h.Leading { // Those who name another are about to hear of it.
			return topology.Node{}, false
		}
		if followed := t.Nodes[shard.NodeOf(h.Leader)]; followed.Deaf() {
			leader = followed
			ok = true
		}
	}
	return leader, ok
}

// whole says whether all voters of a Raft group answer.
func whole(t *topology.Table, gid shard.GID) bool {
	return slices.ContainsFunc(t.Holders[gid], func(h topology.Held) bool {
		heard, voters := answering(t, h)
		return voters > 0 && heard == voters
	})
}

// answering counts the voters that a replica knows, and those of them that answer.
func answering(t *topology.Table, h topology.Held) (heard, voters int) {
	for _, s := range h.Servers {
		if !s.Voter {
			continue
		}
		voters++
		if slices.ContainsFunc(t.Holders[h.GID], func(other topology.Held) bool { return other.Server == s.ID }) {
			heard++
		}
	}
	return heard, voters
}

func alone(t *topology.Table) bool {
	heard := 0
	for _, n := range t.Nodes {
		if n.Answers {
			heard++
		}
	}
	return heard <= 1
}
