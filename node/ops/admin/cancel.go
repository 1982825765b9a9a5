package admin

import (
	"context"
	"fmt"
	"slices"

	"shardkv/internal/shard"
	"shardkv/node/api"
	"shardkv/node/peers/control"
)

// CancelMoves ends the moves of shards. The config number is 0 if nothing moved.
func (a *Service) CancelMoves(ctx context.Context) (api.Changed, error) {
	if err := a.requireJoined(); err != nil {
		return api.Changed{}, err
	}
	asking, cancel := firstPart(ctx, 0.8)
	defer cancel()
	done, err := a.peers.Change(asking, control.Change{Verb: control.Cancel})
	if err != nil {
		return api.Changed{}, apiError(err)
	}
	out := api.Changed{ConfigNum: done.Num}
	config := a.newest(ctx, done.Num)
	l := a.peers.Registry().Layout
	if done.Num > 0 && plans(l) {
		out.Warnings = []string{"the planner may start such moves again: run `shardkv rebalance pause` first to prevent that"}
	}
	var emptied []shard.GID
	for _, m := range done.Moves {
		out.Moves = append(out.Moves, api.Moving{Shard: int(m.Shard), From: uint32(m.From), To: uint32(m.To), SizeUnknown: true})
		if !onlyAutomatic(l, m.To) && !slices.Contains(config.Owners, m.To) && !slices.Contains(emptied, m.To) {
			emptied = append(emptied, m.To)
			out.Warnings = append(out.Warnings, fmt.Sprintf("group %d stays in the config without a shard, and the next join or leave gives it some: `shardkv group leave %[1]d` takes it out", m.To))
		}
	}
	return out, nil
}

// requireJoined refuses an operator's change at a node that does not know its cluster.
func (a *Service) requireJoined() error {
	if a.id.Cluster().ID == "" {
		return api.Unavailable("the cluster has not formed: see `shardkv status`")
	}
	if !a.peers.Joined() {
		return api.ErrNotJoined
	}
	return nil
}
