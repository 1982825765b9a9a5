package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"shardkv/internal/backup/delta"
	"shardkv/internal/tooling/bench/load"
	"shardkv/internal/tooling/pointtest"
)

const (
	changedKeys = 2000 // between two points whose time is measured
	pointRounds = 5
)

// restorePoints measures a point's time with a tenth of the data and with all, and its cost to writers.
func restorePoints(ctx context.Context, s *scene) error {
	points, err := pointtest.Open(ctx, filepath.Join(s.Root, "points"), s.Nodes[0].Post)
	if err != nil {
		return err
	}
	defer points.Close()
	keys := max(s.mib<<20/s.value, 10*changedKeys)
	small, err := s.pointTime(ctx, points, keys/10)
	if err != nil {
		return err
	}
	large, err := s.pointTime(ctx, points, keys)
	if err != nil {
		return err
	}
	fmt.Printf("           with ten times the data a point takes %.2f times as long\n", float64(large)/float64(small))
	points.Cut().Close()
	if err := s.pointPause(ctx); err != nil {
		return err
	}
	return s.pointRate(ctx, points)
}

// pointTime returns the median time of a point of changedKeys among so many.
func (s *scene) pointTime(ctx context.Context, points *pointtest.Points, keys int) (time.Duration, error) {
	if err := s.fill(ctx, s.value, keys); err != nil {
		return 0, err
	}
	start := time.Now()
	point, err := points.Save(ctx, true)
	if err != nil {
		return 0, err
	}
	say(start, "a full point of %d keys: %d KiB", point.Keys, point.StoredBytes>>10)
	start = time.Now()
	var times []time.Duration
	for round := range pointRounds {
		sp := s.spec(load.Fill, s.value, changedKeys)
		sp.Seed += uint64(1 + round)
		if _, err := load.Run(ctx, sp, &load.RESP{Spec: sp}); err != nil {
			return 0, err
		}
		began := time.Now()
		point, err = points.Save(ctx, false)
		if err != nil {
			return 0, err
		}
		times = append(times, time.Since(began))
	}
	slices.Sort(times)
	median := times[pointRounds/2]
	say(start, "points of %d changed keys: %d KiB, median %.0f ms, slowest %.0f ms", changedKeys, point.StoredBytes>>10, millis(median), millis(slices.Max(times)))
	return median, nil
}

// pointPause compares the slowest write around a cut with that in as long a time without one.
func (s *scene) pointPause(ctx context.Context) error {
	const margin = 200 * time.Millisecond
	sp := s.spec(load.Set, usualValue, usualKeys)
	start := time.Now()
	var without, with load.Histogram
	for range 2 * pointRounds {
		quiet, err := s.during(ctx, sp, 0, nil, func() error { return pause(ctx, 2*margin) })
		if err != nil {
			return err
		}
		paused, err := s.during(ctx, sp, 0, nil, func() error {
			if err := pause(ctx, margin); err != nil {
				return err
			}
			cut, err := delta.Pin(ctx, s.Nodes[0].Post, false)
			if err != nil {
				return err
			}
			defer cut.Close()
			return pause(ctx, margin)
		})
		if err != nil {
			return err
		}
		without.Add(quiet.rest.Max(), 1)
		with.Add(paused.rest.Max(), 1)
	}
	say(start, "the slowest SET around a cut: median %.0f ms, at most %.0f ms; without a cut %.0f and %.0f ms",
		millis(with.Quantile(0.5)), millis(with.Max()), millis(without.Quantile(0.5)), millis(without.Max()))
	return nil
}

// pointRate compares the writers' rate over one interval and its point with their rate before and
// after, when nothing is pinned.
func (s *scene) pointRate(ctx context.Context, points *pointtest.Points) error {
	start := time.Now()
	interval := func() error { return pause(ctx, s.measure) }
	before, err := s.rateDuring(ctx, interval)
	if err != nil {
		return err
	}
	if _, err := points.Save(ctx, true); err != nil {
		return err
	}
	with, err := s.rateDuring(ctx, func() error {
		if err := interval(); err != nil {
			return err
		}
		_, err := points.Save(ctx, false)
		return err
	})
	if err != nil {
		return err
	}
	points.Cut().Close()
	after, err := s.rateDuring(ctx, interval)
	if err != nil {
		return err
	}
	say(start, "%.0f SETs a second with a point every %v, %.0f before and %.0f after: %.2f of the rate", with, s.measure, before, after, 2*with/(before+after))
	return nil
}

// rateDuring returns the SETs a second that the clients get while a step runs.
func (s *scene) rateDuring(ctx context.Context, step func() error) (float64, error) {
	start := time.Now()
	m, err := s.during(ctx, s.spec(load.Set, usualValue, usualKeys), 0, nil, step)
	return float64(m.rest.Count()) / time.Since(start).Seconds(), err
}
