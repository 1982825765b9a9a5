package recovery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/node/api"
)

// repairTimeout is how long a command waits to tell what became of the shards.
const repairTimeout = 5 * time.Second

func planGroup(p *plan, own replica, generation uint64) {
	p.commands = [][]byte{machine.EncodeRecovered(generation)}
	p.MayLose = []string{
		fmt.Sprintf("acknowledged writes to group %d that %s had not received (its log ends at entry %d)", own.GID, p.From, own.LastLog),
		"shards that moved to the group after that entry: they may come back older, or empty",
	}
}

// Abandon fences every replica of a group and has other groups take its shards.
func (s *Service) Abandon(ctx context.Context, req api.RecoverRequest) (api.Recovered, error) {
	gid, done := shard.GID(req.GID), api.Recovered{GID: req.GID}
	if err := s.requireJoined(); err != nil {
		return done, err
	}
	v, err := s.leaderless(ctx, gid)
	if err != nil {
		return done, err
	}
	if done.MayLose, err = s.abandon(ctx, gid, true); err != nil {
		return done, err
	}
	registry, err := s.Peers.FetchRegistry(ctx)
	if err != nil {
		return done, err
	}
	g, before := registry.Groups[gid], s.Peers.Config().Num
	if len(done.MayLose) == 0 && g.Abandoned > 0 {
		done.MayLose = []string{fmt.Sprintf("nothing more: it was abandoned at config %d, and the ctrler's log lists what was lost", g.Abandoned)}
	} else if len(done.MayLose) == 0 {
		done.MayLose = []string{"nothing more: every shard has a complete copy in another group"}
	}
	done.MayLose = append(done.MayLose, v.halfApplied(gid, transactions{})...)
	if list := v.of(gid); len(list) > 0 && list[0].Epoch >= g.Epoch {
		return done, api.Refused("%s still has a replica of group %d, nothing was changed: run `shardkv group recover %[2]d --from %[1]s`, or stop that node to give its data up", s.name(list[0].Server), gid)
	}
	if nodes := v.closed(gid, g.Epoch); len(nodes) > 0 && g.Abandoned == 0 {
		return done, api.Refused("%s has a replica of group %d that is not open, nothing was changed: see `shardkv status`, or stop that node to give its data up", s.name(nodes[0]), gid)
	}
	if done.Stopped = s.names(ctx, g.Servers); !req.AcceptDataLoss {
		return done, nil
	}
	if last := s.Dir.Recoveries.Get(gid); last.Epoch != g.Epoch || last.Survivor != "" {
		if err := s.Dir.Recoveries.Add(gid, s.nextRecovery(gid, g.Epoch, "")); err != nil {
			return done, err
		}
	}
	s.survey(ctx) // Its handshakes spread the fence.
	if _, err := s.abandon(ctx, gid, false); err != nil {
		return done, api.InDoubt("group %d is fenced but may not be abandoned yet (%v): run the command again", gid, err)
	}
	done.Done, done.Warnings = true, s.outcome(ctx, before)
	return done, nil
}

// abandon asks the ctrler, and again if the call fails: a fence closes connections.
func (s *Service) abandon(ctx context.Context, gid shard.GID, dryRun bool) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	for {
		lines, err := s.Peers.Abandon(ctx, gid, dryRun)
		if refusal, ok := errors.AsType[*placement.Refusal](err); ok {
			return nil, api.Refused("%v", refusal)
		} else if err == nil {
			return lines, nil
		} else if !wake.Sleep(ctx, pollInterval) {
			return nil, api.Unavailable("the ctrler has no leader that answers: start its nodes, or run `shardkv ctrler recover --from NODE` first")
		}
	}
}

// outcome says what a repair after the given config has lost, or what it waits for.
func (s *Service) outcome(ctx context.Context, after uint64) []string {
	lines := []string{"the group serves once the ctrler has a leader: start its nodes, or run `shardkv ctrler recover --from NODE`"}
	if !s.hasLeader(ctx, 0) {
		return lines
	}
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	for {
		now, pending, err := s.Peers.Repairs(ctx)
		if err == nil {
			lines = ctrler.RepairsAfter(now, after)
		}
		if err == nil && !pending || !wake.Sleep(ctx, pollInterval) {
			return lines
		}
	}
}
