package planner

import (
	"fmt"
	"strings"

	"shardkv/internal/shard"
)

func (g *group) name() string {
	if g.GID == 0 {
		return "the ctrler"
	}
	return fmt.Sprintf("group %d", g.GID)
}

func hostNames(hosts []*host) (list []string) {
	for _, h := range hosts {
		list = append(list, h.Name)
	}
	return list
}

func names(hosts []*host) string { return strings.Join(hostNames(hosts), ", ") }

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// shardNames lists the first few shards.
func shardNames(shards []shard.ID) string {
	const listed = 8
	if len(shards) == 1 {
		return fmt.Sprint("shard ", shards[0])
	}
	words := apply(shards, func(id shard.ID) string { return fmt.Sprint(id) })
	if len(words) > listed {
		words = append(words[:listed], fmt.Sprint(len(words)-listed, " more"))
	}
	last := len(words) - 1
	return "shards " + strings.Join(words[:last], ", ") + " and " + words[last]
}

func movedShards(moves []shardMove) string {
	if moves[0].named {
		return shardNames(apply(moves, func(m shardMove) shard.ID { return m.id }))
	}
	return count(len(moves), "shard")
}

func duration(ms int64) string {
	if ms%60_000 == 0 {
		return fmt.Sprintf("%d min", ms/60_000)
	}
	return fmt.Sprintf("%g s", float64(ms)/1000)
}

func size(bytes int64) string {
	if bytes < 1<<30 {
		return fmt.Sprintf("%.0f MiB", float64(bytes)/(1<<20))
	}
	return fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30))
}

// step describes a change.
func (ch change) step() Step {
	g := ch.group
	s := Step{Kind: ch.kind, GID: g.GID, Reason: ch.reason}
	if ch.from != nil {
		s.From = ch.from.Name
	}
	if ch.to != nil {
		s.To = ch.to.Name
		s.Bytes = g.bytes
	}
	switch {
	case ch.kind == CreateGroup:
		s.Action = fmt.Sprintf("create %s on %s", g.name(), names(g.target))
	case ch.kind == RetireGroup:
		s.Action = "retire " + g.name()
	case s.From != "" && s.To != "":
		s.Action = fmt.Sprintf("move %s from %s to %s", g.name(), s.From, s.To)
	case s.From != "":
		s.Action = fmt.Sprintf("take %s off %s", g.name(), s.From)
	case s.To != "":
		s.Action = fmt.Sprintf("add %s to %s", s.To, g.name())
	default:
		s.Action = "add a voter to " + g.name()
	}
	return s
}

func (h *host) lacksRoom() string {
	return fmt.Sprintf("%s has only about %s of free disk", h.Name, size(h.Free))
}

func (s shortfall) String() string {
	if s.need <= s.host.Free {
		return s.host.lacksRoom()
	}
	return s.host.lacksRoom() + ", and the next shard needs " + size(s.need)
}
