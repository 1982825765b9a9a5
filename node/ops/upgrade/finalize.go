package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/version"
	"shardkv/node/api"
)

const pollInterval = 100 * time.Millisecond

// Bootstrap raises a cluster that is being formed to the highest version that
// all its nodes support. voters are the node ids of the ctrler's first voters;
// one that gossip does not know counts as old.
func (s *Service) Bootstrap(voters []string) error {
	supports, common := s.gossiped(), version.Latest
	for _, v := range supports {
		common = min(common, v)
	}
	for _, node := range voters {
		common = min(common, supports[node])
	}
	return s.cfg.Net.Raise(common)
}

// Finalize raises the cluster to the latest version and waits until every Raft
// group with a leader has recorded it. without names members that are gone for
// good. It may be repeated.
func (s *Service) Finalize(ctx context.Context, without []string) (api.Finalized, error) {
	known := s.cfg.ConfigNum()
	u, status := s.survey(ctx)
	if status.Config.Num > known { // The survey has fetched a newer config, but may not have used it.
		known = s.cfg.ConfigNum()
		u, status = s.survey(ctx)
	}
	done := api.Finalized{Version: u.Latest, Previous: u.Version}
	names := s.cfg.Names()
	if u.NotJoined && status.Ctrler.Leader == "" {
		return done, api.Unavailable("nothing was changed, since %s", api.ErrNotJoined)
	}
	if u.Version < u.Latest {
		if err := check(u, names, without); err != nil {
			return done, err
		}
		if status.Cluster.ID == "" || status.Ctrler.Leader == "" {
			return done, api.Unavailable("the ctrler has no leader that answers, nothing was changed: see `shardkv status`")
		}
		if status.Config.Num > known { // It may name a group of old nodes that are down.
			return done, api.Unavailable("this node does not know config %d yet, nothing was changed: try again", status.Config.Num)
		}
		if err := s.cfg.Net.Raise(version.Latest); err != nil {
			return done, api.InDoubt("%v: mend this node's disk and run `shardkv upgrade finalize` again", err)
		}
		done.Warnings = forgotten(u.Members, names, without)
	}
	ready := slices.DeleteFunc(u.Members, func(m api.UpgradeMember) bool { return !m.Ready })
	return done, s.await(ctx, ready, status)
}

// check returns why the cluster must stay at its version, or nil.
func check(u api.UpgradeStatus, names, without []string) error {
	for _, name := range without {
		if !listed(u.Members, name) && !slices.Contains(names, name) {
			return api.Refused("there is no member %.70q, nothing was changed: `shardkv upgrade status` lists them", name)
		}
	}
	var old, silent, reasons []string
	for _, m := range u.Members {
		switch {
		case m.Ready:
		case m.Alive && m.Supports < u.Latest:
			old = append(old, m.Node)
		case m.Alive, !slices.Contains(without, m.Node): // A live node is not gone, whatever the operator says.
			silent = append(silent, m.Node)
		}
	}
	if len(old) > 0 {
		reasons = append(reasons, fmt.Sprintf("an old release runs on %s (upgrade it)", strings.Join(old, ", ")))
	}
	if len(silent) > 0 {
		reasons = append(reasons, fmt.Sprintf("no answer from %s (start it, or give --without NAME if it is gone for good)", strings.Join(silent, ", ")))
	}
	if len(reasons) > 0 {
		return api.Refused("the cluster stays at version %d: %s", u.Version, strings.Join(reasons, "; "))
	}
	return nil
}

// forgotten warns of nodes that were members once. The ctrler does not record
// whether such a node has left or is a gateway that has long been stopped.
func forgotten(members []api.UpgradeMember, names, without []string) []string {
	names = slices.DeleteFunc(slices.Sorted(slices.Values(names)), func(name string) bool {
		return listed(members, name) || slices.Contains(without, name)
	})
	if len(names) == 0 {
		return nil
	}
	return []string{"former members need this release before they are started again: " + strings.Join(slices.Compact(names), ", ")}
}

// await waits until the members answer, which they do only at this node's
// version, and the Raft groups that had a leader have recorded it.
func (s *Service) await(ctx context.Context, members []api.UpgradeMember, status api.Status) error {
	gids := []uint32{0}
	for _, g := range status.Groups {
		if g.Leader != "" {
			gids = append(gids, g.GID)
		}
	}
	var waiting []string
	for {
		now := pending(s.probeAll(ctx, members), members, gids)
		if len(now) == 0 {
			return nil
		}
		if ctx.Err() == nil || waiting == nil { // A round that was cut short would blame everybody.
			waiting = now
		}
		if !wake.Sleep(ctx, pollInterval) {
			return api.InDoubt("the upgrade to version %d has begun and cannot be undone, but waits for %s: see `shardkv status`, then run `shardkv upgrade finalize` again",
				version.Latest, strings.Join(waiting, ", "))
		}
	}
}

// pending names the members and Raft groups that are not at the latest version.
func pending(probes map[string]probe, members []api.UpgradeMember, gids []uint32) (names []string) {
	reached := map[uint32]bool{}
	for _, m := range members {
		p, ok := probes[m.ID]
		if !ok {
			names = append(names, m.Node)
		}
		for gid, v := range p.Led {
			reached[gid] = reached[gid] || v >= version.Latest
		}
	}
	for _, gid := range gids {
		if !reached[gid] {
			names = append(names, api.GroupName(gid))
		}
	}
	return names
}
