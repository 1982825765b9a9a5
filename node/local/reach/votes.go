package reach

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/api"
	"shardkv/node/peers/catalog"
	"shardkv/node/peers/topology"
)

// stalledAfter is how long a voter may take nothing of the log before its vote counts as missing.
const stalledAfter = 5 * time.Second

// View is what a node knows of itself and its cluster.
type View struct {
	ID, Name string
	Table    *topology.Table
	Registry catalog.Registry
}

// Votes tells whether the Raft groups that count on a node have its vote, so that
// another node may stop. The zero value is for a node that has just started.
//
// It asks more of a node to pass than to keep passing. Otherwise an election, a burst
// of writes or the repair of another host could take all nodes out of service at once.
type Votes struct {
	mu      sync.Mutex
	passing bool
	targets map[shard.GID]uint64 // what each leader had applied at the last check
}

// Check returns why the node is cut off or one of its votes is missing, or nil.
func (v *Votes) Check(view View) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	err := CutOff(view.Table)
	if err == nil && view.Registry.Cluster.ID == "" {
		err = errors.New("this node has not heard from the ctrler yet")
	}
	targets := map[shard.GID]uint64{}
	for _, gid := range view.groups() {
		leader := view.replica(gid, view.Table.Leaders[gid])
		targets[gid] = leader.Applied
		switch {
		case err != nil:
		case v.passing:
			err = view.checkRunning(leader)
		case !leader.Ready:
			err = view.checkLeaderless(gid)
		default:
			// Under writes a follower never shows the leader's newest index.
			target := cmp.Or(v.targets[gid], leader.Applied)
			err = cmp.Or(view.checkRunning(leader), view.checkCaughtUp(leader, target))
		}
	}
	v.targets = targets
	v.passing = err == nil
	return err
}

// groups lists the ctrler, the groups of the config, and those that may still hand over shards.
func (v View) groups() []shard.GID {
	gids := slices.AppendSeq([]shard.GID{0}, maps.Keys(v.Table.Config.Groups))
	gids = slices.AppendSeq(gids, maps.Keys(v.Table.Leaders))
	slices.Sort(gids)
	return slices.Compact(gids)
}

// replica returns a node's open replica of a group, or the zero value.
func (v View) replica(gid shard.GID, node string) topology.Replica {
	for _, h := range v.Table.Holders[gid] {
		if h.Node == node {
			return h.Replica
		}
	}
	return topology.Replica{}
}

// assigned says whether the layout or the node's roles give it a replica of a group.
func (v View) assigned(gid shard.GID) bool {
	offered := slices.ContainsFunc(v.Table.Nodes[v.ID].Report.Replicas, func(r topology.Replica) bool { return r.GID == gid })
	return offered || slices.Contains(v.Registry.Layout.Groups[gid], v.Name)
}

// checkRunning fails if a leader has a voter on this host that does not work. A
// host with a new disk has a new id, so its earlier voters are found by its name.
func (v View) checkRunning(leader topology.Replica) error {
	own := v.replica(leader.GID, v.ID)
	for _, s := range leader.Servers {
		node := shard.NodeOf(s.ID)
		here := node == v.ID || v.Registry.Names[node] == v.Name
		switch {
		case !s.Voter || !here:
		case s.ID != own.Server || own.Fault != "":
			return fmt.Errorf("%s counts on a voter of this node that does not run: see `shardkv status`", api.GroupName(leader.GID))
		case s.StandsStill >= stalledAfter:
			return fmt.Errorf("this node's replica of %s does not follow its leader: see `shardkv status`", api.GroupName(leader.GID))
		}
	}
	return nil
}

// checkCaughtUp fails if the node's voter is behind target, or its group still lacks that voter.
func (v View) checkCaughtUp(leader topology.Replica, target uint64) error {
	gid := leader.GID
	own := v.replica(gid, v.ID)
	if isVoter(leader.Servers, own.Server) {
		if own.Applied < target {
			return fmt.Errorf("this node's replica of %s is catching up", api.GroupName(gid))
		}
		return nil
	}
	heard, _ := answering(v.Table, topology.Held{Replica: leader})
	if v.assigned(gid) && heard < v.Registry.Hosts.Wanted(v.Registry.Cluster, gid) {
		return fmt.Errorf("this node does not vote in %s yet", api.GroupName(gid))
	}
	return nil
}

// checkLeaderless waits for an election, but not for a group whose other voters are down.
func (v View) checkLeaderless(gid shard.GID) error {
	own := v.replica(gid, v.ID)
	electing := majority(v.Table, gid)
	if v.assigned(gid) && (electing || !isVoter(own.Servers, own.Server)) {
		return fmt.Errorf("%s has no leader to confirm this node's vote", api.GroupName(gid))
	}
	return nil
}

func isVoter(servers []consensus.Server, id string) bool {
	return slices.ContainsFunc(servers, func(s consensus.Server) bool { return s.Voter && s.ID == id })
}
