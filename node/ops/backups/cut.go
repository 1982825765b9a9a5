package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/node/api"
)

const (
	electionWait = 5 * time.Second  // a group without a leader for so long is down
	cutTimeout   = 30 * time.Second // no attempt begins later
	retryPause   = 100 * time.Millisecond
)

// Cut pins the cluster at one instant.
func (s *Service) Cut(ctx context.Context, req backup.CutRequest) (backup.Cut, error) {
	if err := s.requireJoined(); err != nil {
		return backup.Cut{}, err
	}
	if req.Lasting && !(req.Families && req.Patches) {
		return backup.Cut{}, api.Refused("this `backup follow` is of a release before 0.7.0: restart it with the new binary")
	}
	start, lastUp := time.Now(), map[shard.GID]time.Duration{}
	for {
		cut, err := s.survey(ctx)
		cut.Lasting = req.Lasting
		surveyed := time.Since(start)
		for _, src := range cut.Sources {
			lastUp[src.GID] = surveyed
		}
		electing := slices.ContainsFunc(cut.Down, func(gid shard.GID) bool { return surveyed-lastUp[gid] < electionWait })
		switch {
		case err != nil:
		case len(cut.Missing) == 0:
			cut, err = s.attempt(ctx, cut)
		case len(cut.Down) == 0:
			err = fmt.Errorf("no group serves shard %d", cut.Missing[0])
		case electing:
			err = downError(cut)
		case !req.Partial || len(cut.Missing) == cut.Shards:
			return backup.Cut{}, downError(cut)
		default:
			cut, err = s.attempt(ctx, cut)
		}
		if err == nil {
			return s.withOptions(ctx, cut, req), nil
		}
		// Writers get most of the time, and two backups do not collide again.
		held := time.Since(start) - surveyed
		if late, ok := errors.AsType[lateError](err); ok {
			held = late.patience
		}
		if time.Since(start) > cutTimeout || !wake.Sleep(ctx, 2*held+retryPause+rand.N(retryPause)) {
			return backup.Cut{}, api.Refused("the cluster could not be read at one instant: %v; see `shardkv status` and try again", err)
		}
	}
}

// withOptions adds what a request asks for.
func (s *Service) withOptions(ctx context.Context, cut backup.Cut, req backup.CutRequest) backup.Cut {
	for i := range cut.Sources {
		cut.Sources[i].Patches = cut.Lasting
		cut.Sources[i].SkipCaches = req.SkipCaches
	}
	cut.Resumable = cut.Lasting
	cut.Copyable = cut.Lasting
	if req.Settings {
		cut.Settings = s.settings(ctx)
	}
	return cut
}

func (s *Service) requireJoined() error {
	if !s.cfg.Peers.Joined() {
		return api.ErrNotJoined
	}
	return nil
}

func downError(c backup.Cut) error {
	var names []string
	for _, gid := range c.Down {
		names = append(names, fmt.Sprint("group ", gid))
	}
	return api.Refused("%d of %d shards cannot be read, because no leader answers for %s: start the nodes that `shardkv status` shows as down "+
		"(`backup create --partial` saves the other shards)", len(c.Missing), c.Shards, strings.Join(names, ", "))
}

// survey predicts a cut without barriers, so that a group that is down delays no writes.
func (s *Service) survey(ctx context.Context) (backup.Cut, error) {
	table := s.cfg.Peers.Table()
	known := slices.Concat(table.Config.GIDs(), slices.Collect(maps.Keys(table.Holders)), slices.Collect(maps.Keys(s.cfg.Peers.Registry().Groups)))
	slices.Sort(known)
	var sources []backup.Source
	for _, gid := range slices.Compact(known) {
		if gid != 0 {
			sources = append(sources, backup.Source{GID: gid, Node: table.Leaders[gid]})
		}
	}
	states, errs := s.broadcast(ctx, probe, 0, sources)
	var reports []backup.Report
	var down []shard.GID
	for i, src := range sources {
		if errs[i] == nil {
			reports = append(reports, backup.Report{GID: src.GID, Node: src.Node, Pinned: states[i], Lifted: states[i]})
		} else if _, joined := table.Config.Groups[src.GID]; joined || inMove(src.GID, states) {
			down = append(down, src.GID)
		}
	}
	cut, err := backup.Choose(s.cfg.Shards, reports)
	cut.Down, cut.Families = down, table.Config.Families
	if table.Config.Num == 0 && len(cut.Missing) < cut.Shards {
		err = errors.New("this node does not know the config yet")
	}
	return cut, err
}

// inMove says whether any group moves a shard from or to gid.
func inMove(gid shard.GID, states []backup.State) bool {
	for _, st := range states {
		for _, c := range st.Copies {
			if c.Peer == gid && !c.Status.Settled() {
				return true
			}
		}
	}
	return false
}

// attempt raises and lifts a barrier in the groups of a survey. It goes on if its
// client dies, so that writers need not wait for the barriers to expire.
func (s *Service) attempt(ctx context.Context, surveyed backup.Cut) (backup.Cut, error) {
	detached, id := context.WithoutCancel(ctx), rand.Uint64()|1
	surveyed.ID = id
	step := raise
	if surveyed.Lasting {
		s.notify(ctx, expect, surveyed) // If a leader misses this, the next step fails.
		step = raiseLasting
	}
	reports, err := s.barriers(detached, step, id, surveyed.Sources)
	var cut backup.Cut
	if err == nil {
		cut, err = backup.Choose(s.cfg.Shards, reports)
	}
	if err == nil && !slices.Equal(cut.Missing, surveyed.Missing) {
		err = errors.New("shards have moved to or from a group that did not answer")
	}
	if err = cmp.Or(err, ctx.Err()); err != nil {
		s.notify(detached, release, surveyed)
		return backup.Cut{}, err
	}
	cut.ID, cut.Down = id, surveyed.Down
	cut.Lasting = surveyed.Lasting
	if s.cfg.ClockStep != nil {
		cut.ClockStep = s.cfg.ClockStep()
	}
	cut.Families = surveyed.Families
	cut.Cluster, cut.Nodes = s.cfg.Cluster(), s.httpAddresses()
	return cut, nil
}

func (s *Service) httpAddresses() (addrs []string) {
	for _, node := range s.cfg.Peers.Table().Nodes {
		if node.Reachable() && node.HTTP != "" {
			addrs = append(addrs, node.HTTP)
		}
	}
	slices.Sort(addrs)
	return addrs
}
