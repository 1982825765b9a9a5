package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/api"
	"shardkv/node/peers/inspect"
)

// position is a complete copy of a shard, and the last config that is known to leave it where it is.
type position struct {
	shard inspect.Shard
	num   uint64
}

// positions returns the newest copy of each shard that a leader has reported.
func (held holdings) positions() map[shard.ID]position {
	found := map[shard.ID]position{}
	for _, replicas := range held {
		leader := replicas[0]
		for _, h := range leader.Shards {
			at := position{h, leader.Config}
			if h.Status == migrate.Leaving || h.Status == migrate.BePulling {
				at.num = h.Num - 1
			}
			complete := h.Status.Serves() || h.Status == migrate.BePulling && h.Peer != 0 // A recovery freezes for nobody.
			if leader.Leading && complete && at.num >= found[h.Shard].num {
				found[h.Shard] = at
			}
		}
	}
	return found
}

// withQueued returns the moves that have begun, and each shard's next move that has not. No group
// reports those, since their recipient has yet to take the config, so they come from the history.
func (w work) withQueued(ctx context.Context, newest shard.Config, configOf func(context.Context, uint64) (shard.Config, error)) []api.Migration {
	open := w.held.positions()
	begun := map[int][]uint64{} // configs by shard
	for _, m := range w.moves {
		begun[m.Shard] = append(begun[m.Shard], m.ConfigNum)
	}
	first := newest.Num
	for _, at := range open {
		first = min(first, at.num)
	}
	list := slices.Clone(w.moves)
	before, err := configOf(ctx, first)
	for num := first + 1; num <= newest.Num && err == nil; num++ {
		var config shard.Config
		config, err = configOf(ctx, num)
		for i, to := range config.Owners {
			s := shard.ID(i)
			at, known := open[s]
			from := ownerOf(before, s)
			if !known || at.num >= num || from == to {
				continue
			}
			if w.held.reached(to) < num && !slices.Contains(begun[i], num) {
				list = append(list, w.held.queued(at.shard, from, to, num))
				delete(open, s)
			}
		}
		before = config
	}
	slices.SortFunc(list, byShard)
	return list
}

// reached returns the config that a group has taken, or 0 if none of its nodes answers.
func (held holdings) reached(gid shard.GID) uint64 {
	if len(held[gid]) == 0 {
		return 0
	}
	return held[gid][0].Config
}

func (held holdings) queued(h inspect.Shard, from, to shard.GID, num uint64) api.Migration {
	return api.Migration{
		Shard: int(h.Shard), From: uint32(from), To: uint32(to), ConfigNum: num,
		State: migrate.Pulling.String(), Phase: "waiting", WaitsFor: held.whyBehind(to),
		BytesTotal: h.Bytes, SizeUnknown: !h.SizeKnown, Started: time.Now(), AgeUnknown: true,
	}
}

// whyBehind says what keeps a group from taking the next config.
func (held holdings) whyBehind(gid shard.GID) string {
	if !held.led(gid) {
		return fmt.Sprintf("a leader of group %d", gid)
	}
	leader := held[gid][0]
	text := fmt.Sprintf("group %d: still at config %d", gid, leader.Config)
	if i := slices.IndexFunc(leader.Shards, func(h inspect.Shard) bool { return !h.Status.Settled() }); i >= 0 {
		text += fmt.Sprintf(", until shard %d has moved", leader.Shards[i].Shard)
	}
	return text
}
