package rebalance

import (
	"slices"

	"shardkv/ctrler/planner"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/node/peers/topology"
)

// autoCounts are the numbers of voters that "auto" stands for; 0 if no automatic host says "auto".
type autoCounts struct{ ctrler, group int }

// AutoVoters returns the number that "auto" stood for in the last plan, or 0. The ctrler is group 0.
func (s *Service) AutoVoters(gid shard.GID) int {
	_, r := s.leading()
	if gid == 0 {
		return r.auto.ctrler
	}
	return r.auto.group
}

// resolveAuto finds those numbers from the files of the automatic hosts.
func resolveAuto(in planner.Input, t *topology.Table) autoCounts {
	var ctrlerFiles, groupFiles []reconcile.Count
	for _, h := range in.Hosts {
		if counts := t.Nodes[h.ID].Report.Counts; h.Auto {
			ctrlerFiles = append(ctrlerFiles, counts.Ctrler)
			groupFiles = append(groupFiles, counts.Group)
		}
	}
	var now autoCounts
	for _, g := range in.Groups {
		switch {
		case g.GID == 0:
			now.ctrler = g.Voters
		case !in.Layout.IsRetired(g.GID):
			now.group = max(now.group, g.Voters)
		}
	}
	resolve := func(voters int, files []reconcile.Count) int {
		if !slices.Contains(files, reconcile.Auto) {
			return 0
		}
		voters = max(voters, 1)
		if voters >= reconcile.Grown || !planner.HasRoom(in, reconcile.Grown) {
			return voters
		}
		// A host whose file states another number keeps the count as it is.
		return reconcile.Agree(voters, reconcile.Resolve(files, reconcile.Grown))
	}
	return autoCounts{resolve(now.ctrler, ctrlerFiles), resolve(now.group, groupFiles)}
}
