package recovery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"shardkv/ctrler/placement"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
	"shardkv/node/api"
)

// planCtrler collects what the surveyed nodes know, and plans its adoption.
func (s *Service) planCtrler(ctx context.Context, p *plan, req api.RecoverRequest, v survey) error {
	c := s.Replicas.Ctrler()
	if c == nil {
		return api.Unavailable("the ctrler replica on %s has closed, nothing was changed: try again", req.From)
	}
	full := s.ask(ctx, slices.Collect(maps.Keys(v)), question{Evidence: true, After: c.NewestKnown()}, evidenceTimeout)
	for id, n := range s.Peers.Table().Nodes {
		_, first := v[id]
		if _, ok := full[id]; first && !ok {
			return api.Unavailable("%s runs but did not tell its configs, nothing was changed: try again, or stop it", n.Name)
		}
	}
	e, err := full.evidence()
	if err != nil {
		return err
	}
	for _, gid := range req.Lost {
		e.Lost = append(e.Lost, shard.GID(gid))
	}
	rescue, dropFrom, err := c.PlanRecovery(ctx, e)
	if err != nil {
		return api.Refused("%v; nothing was changed", err)
	}
	if err := checkLost(rescue, e.Lost); err != nil {
		return err
	}
	p.dropFrom, p.ConfigNum = dropFrom, rescue.Newest
	for _, command := range rescue.Commands {
		p.commands = append(p.commands, command.Append(nil))
	}
	p.MayLose = []string{
		fmt.Sprintf("joins, leaves and moves after config %d, the newest that a running node knows (the replica on %s has config %d)", rescue.Newest, req.From, rescue.Own),
		"removals of nodes that no running node has heard of",
		"changes of caches that no running node has heard of, so check `shardkv cache list` afterwards",
		"changes of stored users that no running node has heard of: a deleted user, an old password or old rights may come back, so check ACL LIST afterwards",
	}
	if len(rescue.Gaps) > 0 {
		p.MayLose = append(p.MayLose, fmt.Sprintf("the record of configs %v; their numbers are not used again", rescue.Gaps))
	}
	for _, gid := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(e.Lost, maps.Keys(e.Heard))))) {
		if _, majority := full.of(gid).silent(); !majority {
			p.Warnings = append(p.Warnings, fmt.Sprintf("group %d has no majority: keep its lost replicas stopped until `shardkv group recover %[1]d` or `shardkv group abandon %[1]d` is done", gid))
		}
	}
	return nil
}

// checkLost refuses a group that the recovered ctrler would not know.
func checkLost(rescue placement.Rescue, lost []shard.GID) error {
	var groups map[shard.GID]placement.Group
	for _, command := range rescue.Commands {
		if registry, ok := command.(placement.AdoptRegistry); ok {
			groups = registry.Groups
		}
	}
	for _, gid := range lost {
		if _, known := groups[gid]; !known {
			return api.Refused("no running node knows a group %d, nothing was changed: leave out --lost %[1]d", gid)
		}
	}
	return nil
}

// evidence sums the answers up. A group is heard if a majority of its voters
// answered, since one of them holds each config that it has applied. It also
// counts if the others were lost with the ctrler's, which the operator vouches for.
func (v survey) evidence() (placement.Evidence, error) {
	running := map[shard.GID]placement.Group{}
	e := placement.Evidence{Heard: map[shard.GID]uint64{}, Registries: []map[shard.GID]placement.Group{running}}
	names := map[string]string{}
	for _, a := range slices.SortedFunc(maps.Values(v), func(a, b answer) int { return cmp.Compare(a.At, b.At) }) {
		for _, b := range a.Configs {
			r := wire.NewReader(b)
			if e.Configs = append(e.Configs, shard.ReadConfig(r)); r.Close() != nil {
				return e, r.Err()
			}
		}
		for _, r := range a.Replicas {
			if g := running[r.GID]; r.GID != 0 && cmp.Or(cmp.Compare(r.Epoch, g.Epoch), cmp.Compare(r.Config, g.Reached)) > 0 {
				running[r.GID] = placement.Group{Epoch: r.Epoch, Base: r.Base, Reached: r.Config}
			}
		}
		e.Registries, e.Hosts = append(e.Registries, a.Groups), a.Hosts
		maps.Copy(names, a.Names)
		if a.Layout.Num > e.Layout.Num {
			e.Layout = a.Layout
		}
		r := wire.NewReader(a.Users)
		if users := settings.ReadUsers(r); r.Close() == nil && users.Num > e.Users.Num {
			e.Users = users
		}
	}
	for id, name := range names {
		e.Nodes = append(e.Nodes, placement.Node{ID: id, Name: name})
	}
	lost, _ := v.of(0).silent()
	for gid, g := range running {
		if e.Layout.IsRetired(gid) {
			continue // Its last replicas are being deleted.
		}
		silent, majority := v.of(gid).silent()
		if majority || !slices.ContainsFunc(silent, func(node string) bool { return !slices.Contains(lost, node) }) {
			e.Heard[gid] = g.Reached
		}
	}
	return e, nil
}
