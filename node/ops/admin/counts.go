package admin

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"shardkv/ctrler/placement"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/node/api"
	"shardkv/node/peers/catalog"
	"shardkv/node/peers/topology"
)

// Voters is the wanted number of voters of a Raft group, 0 being the ctrler: the
// cluster's, which this node's file may not know.
func (a *Service) Voters(gid shard.GID) int {
	reg, own := a.peers.Registry(), a.cfg.Cluster.GroupReplicas
	if gid == 0 {
		own = a.cfg.Cluster.CtrlerReplicas
	}
	return cmp.Or(reg.Hosts.Wanted(reg.Cluster, gid), own)
}

// Goal returns what the leader of a Raft group is to bring about.
func (a *Service) Goal(gid shard.GID) reconcile.Goal {
	goal := goalOf(a.peers.Table(), a.peers.Registry(), gid)
	goal.ReplaceAfter = a.cfg.Cluster.ReplaceAfter.Milliseconds()
	return goal
}

func goalOf(t *topology.Table, reg catalog.Registry, gid shard.GID) reconcile.Goal {
	goal := reconcile.Goal{Removed: reg.Hosts.Removed, Hosts: reg.Layout.Groups[gid]}
	for _, n := range t.Nodes {
		if len(goal.Hosts) > 0 && n.Answers && !n.Report.Host.Auto && !n.Resigned(gid) {
			goal.Pinned = append(goal.Pinned, n.Name)
		}
	}
	if ctrler, led := leaderOf(t, 0); !led || reg.At < ctrler.Applied {
		return goal // This registry may hold a count that has been changed since.
	}
	goal.Voters = reg.Hosts.Wanted(reg.Cluster, gid)
	goal.Shrink = reg.Hosts.Voters[gid] > 0
	for _, f := range filesOf(t, gid) {
		goal.Shrink = goal.Shrink && f.Voters > 0 && f.Voters <= goal.Voters
	}
	return goal
}

// NewCounts returns the voter counts that the ctrler's leader is to record.
func (a *Service) NewCounts() map[shard.GID]int {
	return newCounts(a.peers.Table(), a.peers.Registry(), append(view{Service: a}.groups(), 0), a.planner.AutoVoters)
}

// newCounts takes from planned what the planner makes of "auto".
func newCounts(t *topology.Table, reg catalog.Registry, gids []shard.GID, planned func(shard.GID) int) map[shard.GID]int {
	counts := map[shard.GID]int{}
	for _, gid := range gids {
		files, recorded := filesOf(t, gid), reg.Hosts.Voters[gid]
		current := placement.Hosts{}.Wanted(reg.Cluster, gid)
		if _, formed := reg.Groups[gid]; formed || gid == 0 {
			heard, voters := votersAmong(t, gid, files)
			if heard <= voters/2 {
				continue // A minority does not speak for the group.
			}
			current = cmp.Or(recorded, max(current, voters)) // At version 1 it may have grown unrecorded.
		}
		auto := max(current, planned(gid))
		if pinnedWithRoom(t, files) >= reconcile.Grown {
			auto = max(auto, reconcile.Grown)
		}
		if n := reconcile.Agree(current, reconcile.Resolve(slices.Collect(maps.Values(files)), auto)); n != recorded {
			counts[gid] = n
		}
	}
	return counts
}

// pinnedWithRoom counts the members of a group that have explicit roles, and whose disks are not short.
func pinnedWithRoom(t *topology.Table, members map[string]reconcile.Count) (n int) {
	for id := range members {
		if host := t.Nodes[id].Report.Host; !host.Auto && !host.Short {
			n++
		}
	}
	return n
}

// votersAmong counts a group's voters, and those with a file; none without a leader.
func votersAmong(t *topology.Table, gid shard.GID, files map[string]reconcile.Count) (heard, voters int) {
	leader, _ := leaderOf(t, gid)
	for _, s := range leader.Servers {
		if s.Voter {
			voters++
			if _, ok := files[shard.NodeOf(s.ID)]; ok {
				heard++
			}
		}
	}
	return heard, voters
}

func leaderOf(t *topology.Table, gid shard.GID) (topology.Replica, bool) {
	for _, h := range t.Holders[gid] {
		if h.Node == t.Leaders[gid] && h.Ready {
			return h.Replica, true
		}
	}
	return topology.Replica{}, false
}

// filesOf returns the counts of a group's live members, by node id. That of a
// node which only gossip hears is unknown.
func filesOf(t *topology.Table, gid shard.GID) map[string]reconcile.Count {
	files := map[string]reconcile.Count{}
	for id, n := range t.Nodes {
		count, role := n.Report.Counts.Group, slices.Contains(n.Groups, gid)
		if gid == 0 {
			count, role = n.Report.Counts.Ctrler, n.Ctrler
		}
		switch {
		case n.Answers && !n.Resigned(gid):
			files[id] = count
		case !n.Answers && n.Alive && role:
			files[id] = reconcile.Count{}
		}
	}
	return files
}

// addCounts puts the groups' voter counts into a status, and says where files differ.
func (a *Service) addCounts(s *api.Status) {
	if s.Cluster.ID == "" {
		return
	}
	s.Problems = append(s.Problems, a.disagreement(0, "ctrler_replicas")...)
	for i, g := range s.Groups {
		s.Groups[i].VotersWanted = a.Voters(shard.GID(g.GID))
		s.Problems = append(s.Problems, a.disagreement(shard.GID(g.GID), "group_replicas")...)
	}
	if i := slices.IndexFunc(s.Groups, func(g api.Group) bool { return g.InConfig }); i >= 0 {
		s.Cluster.GroupReplicas = s.Groups[i].VotersWanted
	}
	addAuto(s, a.peers.Table())
}

// addAuto says whether the counts are "auto". It is a problem if they are still low on three hosts,
// since their owner expects three copies.
func addAuto(s *api.Status, t *topology.Table) {
	var auto, stated []string
	for _, n := range t.Nodes {
		switch {
		case !n.Answers || !n.Report.Host.Auto:
		case n.Report.Counts.Group == reconcile.Auto:
			auto = append(auto, n.Name)
		default:
			stated = append(stated, n.Name)
		}
	}
	s.Cluster.AutoVoters = len(auto) > 0 && len(stated) == 0
	if len(auto) == 0 || len(auto)+len(stated) < reconcile.Grown || s.Cluster.GroupReplicas >= reconcile.Grown {
		return
	}
	cure := "it goes to three once three hosts have room for all groups: see their free disk space and roles.max_replicas"
	if len(stated) > 0 {
		slices.Sort(stated)
		cure = "set cluster.ctrler_replicas and cluster.group_replicas to \"auto\" on " + strings.Join(stated, ", ") + " too, and restart there"
	}
	s.Problems = append(s.Problems, "the cluster has fewer than three copies of each key; "+cure)
}

func (a *Service) disagreement(gid shard.GID, key string) []string {
	t, names := a.peers.Table(), map[int][]string{}
	for id, f := range filesOf(t, gid) {
		if f == reconcile.Auto {
			names[a.Voters(gid)] = append(names[a.Voters(gid)], t.Nodes[id].Name+" by \"auto\"")
		} else if f.Voters > 0 {
			names[f.Voters] = append(names[f.Voters], t.Nodes[id].Name)
		}
	}
	if len(names) < 2 {
		return nil
	}
	var parts []string
	for _, n := range slices.Sorted(maps.Keys(names)) {
		slices.Sort(names[n])
		parts = append(parts, fmt.Sprintf("%d on %s", n, strings.Join(names[n], ", ")))
	}
	return []string{fmt.Sprintf("%s keeps its voter count of %d while the files differ in cluster.%s (%s): set the same count in all and restart the nodes that you changed",
		api.GroupName(gid), a.Voters(gid), key, strings.Join(parts, "; "))}
}
