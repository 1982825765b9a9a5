package admin

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/api"
	"shardkv/node/peers/control"
	"shardkv/node/peers/inspect"
	"shardkv/node/peers/rpc"
)

// Config returns a config, the newest one from the ctrler's leader.
func (a *Service) Config(ctx context.Context, num *uint64) (api.Config, error) {
	var config shard.Config
	var err error
	switch {
	case num == nil:
		config, err = a.peers.Newest(ctx)
	case *num == 0:
		config = shard.Empty(a.cfg.Cluster.Shards)
	default:
		config, err = a.configOf(ctx, *num)
	}
	if err != nil {
		return api.Config{}, apiError(err)
	}
	out := api.Config{Num: config.Num, Shards: make([]uint32, len(config.Owners)), Groups: map[string][]string{}}
	for s, gid := range config.Owners {
		out.Shards[s] = uint32(gid)
	}
	for gid, g := range config.Groups {
		out.Groups[strconv.FormatUint(uint64(gid), 10)] = append([]string{}, g.Members...)
	}
	return out, nil
}

// configOf returns an old config. That nobody who was asked has it does not mean that
// there is none: only the ctrler's leader knows the newest.
func (a *Service) configOf(ctx context.Context, num uint64) (shard.Config, error) {
	config, err := a.peers.ConfigOf(ctx, num)
	if !errors.Is(err, ctrler.ErrNoConfig) {
		return config, err
	}
	newest, err := a.peers.Newest(ctx)
	switch {
	case err != nil:
		return shard.Config{}, err
	case num > newest.Num:
		return shard.Config{}, api.NotFound("there is no config %d: the newest is %d", num, newest.Num)
	case num == newest.Num:
		return newest, nil
	}
	return shard.Config{}, api.Unavailable("no node that answers has config %d: try again, or see `shardkv status`", num)
}

// verbs maps the API's names.
var verbs = map[string]control.Verb{api.Join: control.Join, api.Leave: control.Leave, api.Move: control.Move}

// Change has the ctrler change the config.
func (a *Service) Change(ctx context.Context, change api.Change) (api.Changed, error) {
	p := control.Change{Verb: verbs[change.Verb], Shard: uint64(change.Shard), To: shard.GID(change.To), DryRun: change.DryRun}
	for _, gid := range change.GIDs {
		p.GIDs = append(p.GIDs, shard.GID(gid))
	}
	if change.Expect != nil {
		switch p.Expect = *change.Expect; p.Expect {
		case 0:
			p.Expect = placement.ExpectEmpty
		case placement.ExpectEmpty:
			return api.Changed{}, api.Refused("the newest config is not %d as expected: look at it and try again", p.Expect)
		}
	}
	if !change.DryRun {
		sum := sha256.Sum256([]byte(change.RequestID))
		copy(p.Request[:], sum[:])
	}
	warnings := plannerWarnings(a.peers.Registry().Layout, p)
	before := a.peers.Config() // in the new config a moved shard is the target's
	done, err := a.peers.Change(ctx, p)
	if err != nil {
		return api.Changed{}, apiError(err)
	}
	if !change.DryRun { // who asks here next is to see the change; if this fails, it comes a moment later
		asking, cancel := firstPart(ctx, 0.25)
		_, _ = a.peers.Newest(asking)
		cancel()
	}
	out := api.Changed{ConfigNum: done.Num, Moves: []api.Moving{}, Warnings: append(a.quorumWarnings(ctx, p, done, before.Owners), warnings...)}
	for _, m := range done.Moves {
		out.Moves = append(out.Moves, api.Moving{Shard: int(m.Shard), From: uint32(m.From), To: uint32(m.To)})
	}
	if change.DryRun {
		a.sizeMoves(ctx, out.Moves)
	}
	return out, nil
}

// quorumWarnings names donors of a change that cannot give their shards away; owners
// are those of before.
func (a *Service) quorumWarnings(ctx context.Context, p control.Change, done control.Changed, owners []shard.GID) (lines []string) {
	donors := map[shard.GID]bool{}
	for _, m := range done.Moves {
		donors[m.From] = m.From != 0
	}
	if p.Verb == control.Leave {
		for _, gid := range p.GIDs {
			donors[gid] = true
		}
	}
	if p.Verb == control.Move && int(p.Shard) < len(owners) {
		donors[owners[p.Shard]] = true
	}
	ctx, cancel := firstPart(ctx, 0.1)
	defer cancel()
	hosts := hostsOf(a.peers.Table())
	for gid, gives := range donors {
		if gives && gid != 0 && leaderGone(ctx, hosts[gid], gid, a.peers.ShardsOf) {
			lines = append(lines, fmt.Sprintf("group %d has no leader: its shards stay unserved until a majority of its nodes is up, and the groups that are to take them carry out no later change before that", gid))
		}
	}
	return lines
}

// leaderGone asks a group's hosts, since the routing table learns of a failure or an
// election only seconds later. A slow host may be the leader.
func leaderGone(ctx context.Context, hosts []string, gid shard.GID, ask func(context.Context, string, shard.GID) (inspect.ShardReport, error)) bool {
	var slow atomic.Bool
	held := askReplicas(ctx, map[shard.GID][]string{gid: hosts}, func(ctx context.Context, node string, gid shard.GID) (inspect.ShardReport, error) {
		r, err := ask(ctx, node, gid)
		if err != nil && (ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded)) {
			slow.Store(true)
		}
		return r, err
	}, true)
	return !held.led(gid) && !slow.Load()
}

// apiError puts an error of the ctrler into the API's words.
func apiError(err error) error {
	var refusal *placement.Refusal
	switch {
	case errors.As(err, &refusal):
		return api.Refused("%s", refusal.Text)
	case errors.Is(err, rpc.ErrRefused), errors.Is(err, ctrler.ErrNotFormed), errors.Is(err, consensus.ErrNotLeader):
		return api.Unavailable("the ctrler has no leader that answers, nothing was changed: see `shardkv status`")
	case errors.Is(err, consensus.ErrInDoubt), errors.Is(err, context.DeadlineExceeded):
		return api.InDoubt("the ctrler did not answer in time, the change may still be made: see `shardkv config`")
	default:
		return err
	}
}
