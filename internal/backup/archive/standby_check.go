package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"shardkv/internal/backup"
	"shardkv/internal/backup/delta"
	"shardkv/internal/standby"
)

// CheckStandby compares every key of a standby with the point that it has applied last. Its error names a key that differs.
func CheckStandby(ctx context.Context, o Options) (checked Summary, err error) {
	err = o.withStandbyCut(ctx, backup.CutRequest{}, func(cut *delta.Cut, own standby.Point) error {
		checked, err = o.compareWithPoint(ctx, cut, own)
		return err
	})
	return checked, err
}

// withWholeCut is withCut that shows no half-applied point if the cluster is a standby.
func (o Options) withWholeCut(ctx context.Context, req backup.CutRequest, fn func(*delta.Cut) error) error {
	if req.Partial { // A group that is down would not tell its role.
		return o.withCut(ctx, req, fn)
	}
	s, err := o.readSite(ctx)
	if err != nil || s.Shards.HasWrites() || s.Shards.Newest().Number == 0 { // The cut reports a cluster that does not answer.
		return o.withCut(ctx, req, fn)
	}
	return o.withStandbyCut(ctx, req, func(cut *delta.Cut, _ standby.Point) error { return fn(cut) })
}

// withStandbyCut is withCut at an instant when a standby has a whole point.
func (o Options) withStandbyCut(ctx context.Context, req backup.CutRequest, fn func(*delta.Cut, standby.Point) error) error {
	return o.withSite(ctx, func(s *site) error {
		switch {
		case s.Shards.HasWrites() || !s.Shards.AnyClosed():
			return errors.New("this cluster is no standby: check --addr")
		case s.Shards.Oldest().Number == 0:
			return errors.New("the standby has no whole point yet: see `shardkv status`")
		case !s.Shards.Whole():
			return errApplying
		}
		return o.withCut(ctx, req, func(cut *delta.Cut) error {
			after, err := o.readSite(ctx)
			if err != nil {
				return err
			}
			if !slices.Equal(after.Shards, s.Shards) {
				return errApplying
			}
			return fn(cut, s.Shards.Oldest())
		})
	})
}

var errApplying = Transient{Err: errors.New("the standby is in the middle of a point: try again once `shardkv status` shows little lag")}

func (o Options) compareWithPoint(ctx context.Context, cut *delta.Cut, own standby.Point) (Summary, error) {
	points, err := List(ctx, o)
	if err != nil {
		return Summary{}, err
	}
	at := slices.IndexFunc(points, func(p Point) bool { return p.cutKey() == cutKey{own.Number, own.ID} })
	if at < 0 {
		return Summary{}, fmt.Errorf("%s lacks the standby's point of %s: check the destination", o.Storage.path(""), exactTime(pointTime(own)))
	}
	m := &merged{Options: o, seen: newSeenKeys(seenInMemory)}
	if err := m.open(ctx, points[at]); err != nil {
		return Summary{}, err
	}
	defer m.close()
	c := newComparison(m.Keys, max(cut.Time, own.Time))
	defer c.close()
	// The hash of a key takes the place of a file's index, so that join returns one that the cluster lacks.
	name := func(rec backup.Record) int64 { return int64(c.keyHash(rec) >> 2) }
	err = cut.EachRecord(ctx, func(rec backup.Record) error {
		if rec.LastExpiry() <= c.now {
			c.skip(rec)
			return nil
		}
		return c.add(rec, inCluster)
	})
	if err != nil {
		return Summary{}, err
	}
	err = m.each(ctx, "comparing", 0, func(_ int, rec backup.Record) error {
		if rec.LastExpiry() <= c.now {
			return c.add(rec, expired)
		}
		return c.add(rec, name(rec))
	})
	if err != nil {
		return Summary{}, err
	}
	lacking, err := c.join(ctx, math.MaxInt)
	if wrong, ok := errors.AsType[mismatch](err); ok {
		err = cut.EachRecord(ctx, reportKey(func(rec backup.Record) bool { return c.keyHash(rec) == wrong.key }))
		return Summary{}, cmp.Or(err, error(wrong))
	}
	if err == nil && lacking != math.MaxInt {
		report := reportKey(func(rec backup.Record) bool { return name(rec) == int64(lacking) })
		err = cmp.Or(m.each(ctx, "comparing", 0, func(_ int, rec backup.Record) error { return report(rec) }), error(mismatch{}))
	}
	return m.Summary, err
}

// reportKey returns a function that fails with the name of the first record that is wanted.
func reportKey(wanted func(backup.Record) bool) func(backup.Record) error {
	return func(rec backup.Record) error {
		if !wanted(rec) {
			return nil
		}
		return fmt.Errorf("the key %s differs between the standby and its point: copy all data again with `shardkv standby demote --discard`", rec.Name().Quoted())
	}
}
