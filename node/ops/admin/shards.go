package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/api"
	"shardkv/node/peers/inspect"
)

// Shards lists each shard once per group that owns it, or still holds it.
func (a *Service) Shards(ctx context.Context) ([]api.Shard, error) {
	asking, cancel := firstPart(ctx, gatherShare)
	held := a.gatherShards(asking)
	cancel()
	config := a.newest(ctx, held.configNum())
	outages := held.outages(ctx, config, a.peers.ConfigOf)
	type place struct {
		shard shard.ID
		gid   shard.GID
	}
	rows := map[place]*api.Shard{}
	row := func(s shard.ID, gid shard.GID) *api.Shard {
		p := place{s, gid}
		if rows[p] == nil {
			first, last := shard.SlotRange(s, a.cfg.Cluster.Shards)
			size := held.size(gid, s)
			_, down := outages[s]
			rows[p] = &api.Shard{
				Shard: int(s), GID: uint32(gid), Slots: [2]int{int(first), int(last)}, Replicas: []api.ShardReplica{},
				Keys: size.Keys, Bytes: size.Bytes, SizeUnknown: gid != 0 && (down || !size.SizeKnown), Unserved: down || !held.led(gid),
			}
		}
		return rows[p]
	}
	for s, gid := range config.Owners {
		row(shard.ID(s), gid)
	}
	for gid, list := range held {
		for _, r := range list {
			for _, h := range r.Shards {
				out := row(h.Shard, gid)
				out.Replicas = append(out.Replicas, api.ShardReplica{Node: a.peers.Name(r.node), ConfigNum: r.Config, State: shownState(h.Status)})
			}
		}
	}
	list := make([]api.Shard, 0, len(rows))
	for _, r := range rows {
		slices.SortFunc(r.Replicas, func(a, b api.ShardReplica) int { return cmp.Compare(a.Node, b.Node) })
		list = append(list, *r)
	}
	slices.SortFunc(list, func(a, b api.Shard) int { return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.GID, b.GID)) })
	return list, nil
}

// sizeMoves fills in the sizes of the shards that a change would move.
func (a *Service) sizeMoves(ctx context.Context, list []api.Moving) {
	held := a.gatherShards(ctx)
	for i := range list {
		m := &list[i]
		var newest inspect.Shard // an earlier move may not have reached m.From yet
		for gid := range held {
			h := held.at(gid, shard.ID(m.Shard))
			if h.Status.Serves() || h.Status == migrate.BePulling && held.at(h.Peer, h.Shard).Status == migrate.Pulling {
				if h.Num > newest.Num || h.Num == newest.Num && h.SizeKnown {
					newest = h
				}
			}
		}
		m.Keys, m.Bytes, m.SizeUnknown = newest.Keys, newest.Bytes, m.From != 0 && !newest.SizeKnown
	}
}

// shownState is the word for a status. That a shard which is to be pulled may still be
// served is nothing that its observers have to tell apart.
func shownState(s migrate.Status) string {
	if s == migrate.Leaving {
		s = migrate.BePulling
	}
	return s.String()
}

// moves is the shards on the move, by the group that gains them.
type moves struct {
	*Service
	held holdings
	to   map[shard.GID][]inspect.Shard
}

// migrations lists the moves that have begun, and what they wait for.
func (a *Service) migrations(held holdings) (list []api.Migration) {
	m := moves{a, held, map[shard.GID][]inspect.Shard{}}
	for gid, replicas := range held {
		for _, h := range replicas[0].Shards {
			if h.Status == migrate.Pulling || h.Status == migrate.GCing {
				m.to[gid] = append(m.to[gid], h)
			}
			gives := held.led(gid) && h.Peer != 0 && (h.Status == migrate.Leaving || h.Status == migrate.BePulling)
			if gives && !held.led(h.Peer) && held.at(h.Peer, h.Shard).Num < h.Num { // only the donor knows of this move
				m.to[h.Peer] = append(m.to[h.Peer], inspect.Shard{Shard: h.Shard, Status: migrate.Pulling, Num: h.Num, Peer: gid})
			}
		}
	}
	for gid, shards := range m.to {
		for _, h := range shards {
			list = append(list, m.one(gid, h))
		}
	}
	slices.SortFunc(list, byShard)
	return list
}

func byShard(a, b api.Migration) int {
	return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.ConfigNum, b.ConfigNum), cmp.Compare(a.To, b.To))
}

func (m moves) one(gid shard.GID, h inspect.Shard) api.Migration {
	out := api.Migration{Shard: int(h.Shard), From: uint32(h.Peer), To: uint32(gid), ConfigNum: h.Num, State: h.Status.String()}
	if p := h.Pull; p != nil {
		out.Bytes, out.Started = p.Bytes, p.Started
		if !p.Last.IsZero() {
			out.Progress = &p.Last
		}
		if p.WaitsFor != "" {
			out.WaitsFor = m.chain(h, p.WaitsFor, nil)
		}
	} else {
		out.Started, out.AgeUnknown = time.Now(), true // Only a leader that works on it keeps the times.
		if out.WaitsFor = "its turn"; !m.held.led(gid) {
			out.WaitsFor = fmt.Sprintf("a leader of group %d", gid)
		}
	}
	donor := m.held.at(h.Peer, h.Shard)
	out.Phase = phase(h, donor)
	if h.Status == migrate.GCing { // all has arrived
		out.Bytes, out.BytesTotal, out.SizeUnknown, out.ProgressUnknown = h.Bytes, h.Bytes, !h.SizeKnown, !h.SizeKnown
		return out
	}
	// A guess must not make the shard look larger.
	room := max(0, donor.Bytes*99/100-out.Bytes)
	out.Bytes += min(room, int64(h.Inherited*float64(donor.Bytes)))
	out.BytesTotal, out.SizeUnknown = donor.Bytes, !donor.SizeKnown
	out.ProgressUnknown = !m.held.led(gid) || h.Inherited > 0
	if donor.SizeKnown { // the total may be an estimate, and the pull is not complete
		out.BytesTotal = max(out.BytesTotal, out.Bytes+(out.Bytes+98)/99)
	} else if out.BytesTotal <= out.Bytes {
		out.BytesTotal = 0
	}
	if out.WaitsFor == "" && h.Rate > 0 {
		out.BytesPerSecond, out.SecondsLeft = h.Rate, (max(0, out.BytesTotal-out.Bytes)+h.Rate-1)/h.Rate
	}
	return out
}

// phase names how far a move is. Only a frozen shard is not served.
func phase(recipient, donor inspect.Shard) string {
	switch {
	case recipient.Status == migrate.GCing:
		return "cleanup"
	case donor.Status == migrate.BePulling && donor.Num == recipient.Num:
		return "frozen"
	case recipient.CatchingUp:
		return "catch-up"
	case recipient.Inherited > 0 || recipient.Pull != nil && recipient.Pull.Bytes > 0:
		return "copy"
	}
	return "waiting"
}

// chain says whom a shard waits for, whom that one waits for, and so on.
func (m moves) chain(h inspect.Shard, reason string, seen []shard.GID) string {
	donor := h.Peer
	if slices.Contains(seen, donor) {
		return fmt.Sprintf("group %d", donor)
	}
	seen = append(seen, donor)
	if len(m.held[donor]) == 0 {
		return fmt.Sprintf("group %d: none of its nodes answers", donor)
	}
	if replicas := m.held[donor]; len(replicas) > 0 && replicas[0].Config < h.Num {
		text := fmt.Sprintf("group %d: still at config %d", donor, replicas[0].Config)
		for _, next := range m.to[donor] {
			if next.Pull != nil && next.Pull.WaitsFor != "" {
				return text + fmt.Sprintf(", its shard %d waits for ", next.Shard) + m.chain(next, next.Pull.WaitsFor, seen)
			}
		}
		return text
	}
	if !m.held.led(donor) {
		return fmt.Sprintf("group %d: it has no leader", donor)
	}
	return strings.TrimSpace(reason)
}

// Locate says who serves a key. Unless the leader in the routing table does, it asks all groups.
func (a *Service) Locate(ctx context.Context, key []byte) (api.Location, error) {
	t := a.peers.Table()
	slot := shard.Slot(key)
	s := shard.Map{Shards: a.cfg.Cluster.Shards, Families: t.Config.Families}.Of(key)
	at := api.Location{Key: string(key), Slot: int(slot), Shard: int(s)}
	gid, held := ownerOf(t.Config, s), holdings{}
	if leader := t.Leaders[gid]; gid != 0 && leader != "" {
		asking, cancel := firstPart(ctx, 0.4)
		defer cancel()
		held = askReplicas(asking, map[shard.GID][]string{gid: {leader}}, a.peers.ShardsOf, true)
	}
	if !held.led(gid) || held.at(gid, s).Status != migrate.Serving {
		asking, cancel := firstPart(ctx, gatherShare)
		defer cancel()
		held = askReplicas(asking, hostsOf(t), a.peers.ShardsOf, true)
		gid = ownerOf(a.newest(ctx, held.configNum()), s)
	}
	if at.GID = uint32(gid); held.led(gid) {
		at.Leader = a.peers.Name(held[gid][0].node)
		if h := held.at(gid, s); h.Status != migrate.Absent {
			at.State = shownState(h.Status)
		}
	}
	return at, nil
}

// ownerOf returns a shard's owner; 0 if it has none, or no config is known.
func ownerOf(c shard.Config, s shard.ID) shard.GID {
	if int(s) < len(c.Owners) {
		return c.Owners[s]
	}
	return 0
}

// UnservedSlots counts the assigned slots that no group can serve. It asks the
// groups, because the routing table learns of a failure only seconds later.
func (a *Service) UnservedSlots(ctx context.Context) (slots int) {
	ctx, cancel := context.WithTimeout(ctx, api.StatusBudget)
	defer cancel()
	asking, stop := firstPart(ctx, gatherShare)
	defer stop()
	held := askReplicas(asking, hostsOf(a.peers.Table()), a.peers.ShardsOf, true)
	for s := range held.outages(ctx, a.newest(ctx, held.configNum()), a.peers.ConfigOf) {
		first, last := shard.SlotRange(s, a.cfg.Cluster.Shards)
		slots += int(last-first) + 1
	}
	return slots
}
