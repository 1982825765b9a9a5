package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/api"
)

// Recover makes a Raft group go on from one replica, and waits until it has a leader.
func (s *Service) Recover(ctx context.Context, req api.RecoverRequest) (api.Recovered, error) {
	if err := s.requireJoined(); err != nil {
		return api.Recovered{}, err
	}
	gid, node := shard.GID(req.GID), ""
	for id := range s.survey(ctx) {
		if s.name(id) == req.From {
			node = id
		}
	}
	if node == "" {
		return api.Recovered{}, api.Refused("no node %.70q answers, nothing was changed: `shardkv members` lists them", req.From)
	}
	// The plan comes first, since the recovery closes the connection that would carry it.
	dry := req
	dry.AcceptDataLoss = false
	plan, err := call(ctx, s, node, recoverCall, dry)
	if err != nil || !req.AcceptDataLoss {
		return plan, err
	}
	before, config := s.Dir.Recoveries.Get(gid), s.Peers.Config().Num
	if gid == 0 {
		config = plan.ConfigNum
	}
	if _, err := call(ctx, s, node, recoverCall, req); err != nil && !errors.Is(err, transport.ErrBroken) {
		return plan, err
	}
	for s.Dir.Recoveries.Get(gid) == before || !s.hasLeader(ctx, gid) {
		if !wake.Sleep(ctx, pollInterval) {
			return plan, api.InDoubt("%s has no leader yet: see `shardkv status`; it is safe to run the command again", api.GroupName(gid))
		}
	}
	plan.Done, plan.Warnings = true, append(plan.Warnings, s.outcome(ctx, config)...)
	return plan, nil
}

func (s *Service) hasLeader(ctx context.Context, gid shard.GID) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if gid == 0 {
		_, err := s.Peers.Newest(ctx)
		return err == nil
	}
	_, err := s.Peers.Assent(ctx, gid)
	return err == nil
}

// plan is a recovery that has not begun.
type plan struct {
	api.Recovered
	dropFrom uint64
	commands [][]byte
}

// recoverHere plans a recovery from this node's replica, and commits to it if the request says so.
func (s *Service) recoverHere(ctx context.Context, req api.RecoverRequest) (none api.Recovered, err error) {
	s.running.Lock()
	defer s.running.Unlock()
	gid := shard.GID(req.GID)
	v, err := s.leaderless(ctx, gid)
	if err != nil {
		return none, err
	}
	list := v.of(gid)
	own, err := s.survivor(gid, list)
	if err != nil {
		return none, err
	}
	silent, _ := list.silent()
	p := plan{Recovered: api.Recovered{GID: req.GID, From: req.From, Stopped: s.names(ctx, silent)}}
	if best := list[0]; best.LastTerm > own.LastTerm {
		p.Warnings = []string{fmt.Sprintf("the log on %s has entries of a later leader, and is discarded unless you recover from there", s.name(best.Server))}
	} else if best.LastLog > own.LastLog {
		p.Warnings = []string{fmt.Sprintf("the log on %s is %d entries longer, and is discarded unless you recover from there", s.name(best.Server), best.LastLog-own.LastLog)}
	}
	for _, node := range v.closed(gid, own.Epoch) {
		p.Warnings = append(p.Warnings, fmt.Sprintf("the replica on %s is not open and is discarded, though it may be whole: see `shardkv status`", s.name(node)))
	}
	rec := s.nextRecovery(gid, own.Epoch, own.Server)
	if gid == 0 {
		err = s.planCtrler(ctx, &p, req, v)
		rec.Config = p.ConfigNum
	} else {
		planGroup(&p, own, rec.Generation)
		p.MayLose = append(p.MayLose, v.halfApplied(gid, own.Transactions)...)
	}
	if err != nil || !req.AcceptDataLoss {
		return p.Recovered, err
	}
	if err := s.Dir.Replica(gid).PlanForce(rec, p.dropFrom, p.commands); err != nil {
		return none, err
	}
	return p.Recovered, s.Dir.Recoveries.Add(gid, rec)
}

// survivor finds this node's replica, or says what to do without one.
func (s *Service) survivor(gid shard.GID, list replicas) (replica, error) {
	list = slices.DeleteFunc(slices.Clone(list), func(r replica) bool { return r.Epoch < s.Peers.Registry().Groups[gid].Epoch })
	for _, r := range list {
		if shard.NodeOf(r.Server) == s.Dir.Node() {
			return r, nil
		}
	}
	advice := "start a node that has one"
	if fault := s.Replicas.Fault(gid); len(list) > 0 {
		advice = "give --from " + s.name(list[0].Server)
	} else if fault != nil {
		advice = fmt.Sprintf("try again once it is open (%v)", fault)
	} else if _, known := s.Peers.Registry().Groups[gid]; gid != 0 && !known {
		advice = "it knows no such group, see `shardkv status`"
	} else if gid != 0 {
		advice += fmt.Sprintf(", or run `shardkv group abandon %d` if none is left", gid)
	}
	return replica{}, api.Refused("%s runs no replica with data of %s, nothing was changed: %s", s.name(s.Dir.Node()), api.GroupName(gid), advice)
}
