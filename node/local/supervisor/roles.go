package supervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/ctrler"
	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/local/datadir"
)

// openTimeout is how long opening a replica may take.
const openTimeout = time.Minute

var errOldEpoch = errors.New("the group was created anew")

func (s *Supervisor) groupSlot(gid shard.GID) *slot {
	sl := &slot{
		dir: s.cfg.Dir.Replica(gid), log: s.cfg.Log.With("group", gid),
		noun: "replica", title: titleOf(gid), closeRoom: datadir.StoreRoom,
	}
	sl.open = func(ctx context.Context) (replica, error) {
		if sl.dir.ID().Epoch > 0 { // A new epoch would delete the files of a fenced replica.
			if err := s.enterRecovery(sl); err != nil {
				return nil, err
			}
		}
		if err := s.awaitEpoch(ctx, sl); err != nil {
			return nil, err
		}
		if err := s.enterRecovery(sl); err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, openTimeout)
		defer cancel()
		return s.cfg.OpenGroup(ctx, sl.dir)
	}
	sl.watch = func(ctx context.Context, r replica) error {
		for {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case err := <-r.Failed():
				return fmt.Errorf("group %d: %w", gid, err)
			case <-time.After(wake.Together(retryEvery)):
				if s.peers.Registry().Groups[gid].Epoch > sl.dir.ID().Epoch {
					return errOldEpoch
				}
				if s.blocksItsSnapshot(sl, r) {
					return errNoRoom
				}
			}
		}
	}
	sl.barrier = func(ctx context.Context) error {
		_, err := s.peers.Assent(ctx, gid)
		return err
	}
	return sl
}

// awaitEpoch waits until the ctrler has created the group, and brings the
// replica's directory to the group's newest epoch.
func (s *Supervisor) awaitEpoch(ctx context.Context, sl *slot) error {
	for own := sl.dir.ID().Epoch; ctx.Err() == nil; s.registry.Wait(ctx, retryEvery) {
		if g := s.peers.Registry().Groups[sl.dir.GID]; g.Epoch > own {
			if base, err := s.config(ctx, g.Base); err == nil {
				if own > 0 {
					sl.log.Warn("the group was created anew, the old replica goes", "epoch", g.Epoch)
				}
				return sl.dir.EnterEpoch(g.Epoch, g.Servers, base)
			}
		}
		if own > 0 {
			return nil // a group does not need the ctrler in order to restart
		}
	}
	return ctx.Err()
}

func (s *Supervisor) config(ctx context.Context, num uint64) (shard.Config, error) {
	if num == 0 {
		return shard.Empty(s.cfg.Shards), nil
	}
	ctx, cancel := context.WithTimeout(ctx, retryEvery)
	defer cancel()
	return s.peers.ConfigOf(ctx, num)
}

type ctrlerReplica struct{ *ctrler.Replica }

func (c ctrlerReplica) Raft() consensus.Status { return c.Status() }

func (s *Supervisor) ctrlerSlot() *slot {
	// Below the store's reserve the ctrler fails where a group waits, so it stays
	// down until that much is free.
	sl := &slot{dir: s.cfg.Dir.Replica(0), log: s.cfg.Log, noun: "ctrler replica", title: titleOf(0), closeRoom: datadir.StoreReserve}
	sl.open = func(ctx context.Context) (replica, error) {
		if err := s.enterRecovery(sl); err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, openTimeout)
		defer cancel()
		c, err := s.cfg.OpenCtrler(ctx, sl.dir)
		return ctrlerReplica{c}, err
	}
	sl.watch = func(ctx context.Context, r replica) error {
		for c := r.(ctrlerReplica).Replica; ; {
			changed := c.Changed()
			s.cfg.CtrlerChanged(c)
			select {
			case <-ctx.Done():
				return ctx.Err()
			case err := <-c.Failed():
				return err
			case <-changed:
				s.registry.Wake()
				s.peers.Wake()
			}
		}
	}
	sl.barrier = func(ctx context.Context) error {
		_, err := s.peers.Newest(ctx)
		return err
	}
	return sl
}
