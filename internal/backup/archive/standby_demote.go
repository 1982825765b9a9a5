package archive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/backup/delta"
	"shardkv/internal/base/wake"
	"shardkv/internal/standby"
)

var errUnfollowed = errors.New("the cluster has keys, and no `backup follow` is saving points of it: " +
	"for a switchover start that first, or add --discard to replace all keys with those of the primary")

var errUnconfirmed = errors.New("the whole cluster was down, and its standby may have been promoted: start `shardkv backup follow`, which finds that out, " +
	"or if it was, add --discard to replace all keys with those of the new primary")

// Demote closes a cluster, and returns once it is a standby. It needs no Storage. The time is that
// of the standby's point, or zero if it has none.
func Demote(ctx context.Context, o Options, discard bool) (point time.Time, err error) {
	warned, done := false, func() {}
	defer func() { done() }()
	for finished := false; !finished; {
		err := o.withSite(ctx, func(s *site) error {
			before := s.Shards.Term()
			if err := s.demote(ctx, discard); err != nil {
				return err
			}
			if s.Shards.Role() == standby.Demoted && s.Shards.Term() == before && !warned {
				warned = true
				done = sayIfSlow(o.note, "waiting for `backup follow` to save the final point; to open the cluster again, interrupt this and run `shardkv standby promote DEST`, with --force if `backup follow` still holds DEST")
			}
			finished = s.Shards.Role() == standby.Standby
			point = pointTime(s.Shards.Oldest())
			return nil
		})
		if isTransient(err) && discard && o.discardAnswering(ctx) {
			err = fmt.Errorf("%w; the groups that answer are closed: run this again once the others are up", err)
		}
		if err != nil {
			return time.Time{}, err
		}
		if !finished && !wake.Sleep(ctx, retryPause) {
			return time.Time{}, ctx.Err()
		}
	}
	return point, nil
}

// discardAnswering says whether it has closed the shards whose groups answer.
func (o Options) discardAnswering(ctx context.Context) bool {
	s, err := o.readAnswering(ctx)
	return err == nil && s.change(ctx, s.Shards.Discard(), nil) == nil
}

func pointTime(p standby.Point) time.Time {
	if p.Number == 0 {
		return time.Time{}
	}
	return time.UnixMilli(p.Time).UTC()
}

// demote takes the next step of a demotion, if there is one.
func (s *site) demote(ctx context.Context, discard bool) error {
	switch role := s.Shards.Role(); {
	case discard:
		return s.change(ctx, s.Shards.Discard(), nil)
	case role == standby.Standby:
		return s.closeRest(ctx)
	case role == standby.Demoted && s.Followed:
		return nil
	case role == standby.Deposed:
		return errDeposed
	case role == standby.Primary && s.Shards.Unconfirmed():
		return errUnconfirmed
	case role == standby.Promoting && !s.Shards.HasWrites():
		return s.change(ctx, s.Shards.Become(standby.Standby), nil)
	case s.Followed:
		return s.change(ctx, s.Shards.Demote(standby.Point{}), nil)
	}
	// An empty cluster is looked at again once it is closed, since a client may write until then.
	empty, err := s.isEmpty(ctx)
	switch closed := s.Shards.Role() == standby.Demoted; {
	case err != nil:
		return err
	case empty && closed && s.Shards.Final() == standby.Point{}:
		return s.change(ctx, s.Shards.Discard(), nil)
	case closed:
		return nil
	case empty:
		return s.change(ctx, s.Shards.Demote(standby.Point{}), nil)
	}
	return errUnfollowed
}

func (o Options) isEmpty(ctx context.Context) (bool, error) {
	err := o.withCut(ctx, backup.CutRequest{}, func(cut *delta.Cut) error {
		return cut.EachRecord(ctx, func(backup.Record) error { return ErrOtherKeys })
	})
	if err == ErrOtherKeys {
		return false, nil
	}
	return err == nil, err
}
