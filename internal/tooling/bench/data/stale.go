package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/tooling/bench/load"
	"shardkv/internal/tooling/harness"
)

// stale measures for how long after a write was acknowledged a READONLY connection to a
// follower still reads the value before it: alone, and beside clients at full speed.
func stale(ctx context.Context, s *scene) error {
	if err := s.staleness(ctx, "alone"); err != nil {
		return err
	}
	_, err := s.during(ctx, s.spec(load.Set, usualValue, usualKeys), 0, nil, func() error {
		return s.staleness(ctx, fmt.Sprintf("beside %d clients", s.clients))
	})
	return err
}

// staleness counts up at the leader, and after each step reads at the followers, in turn, until it shows.
func (s *scene) staleness(ctx context.Context, company string) error {
	leader, err := s.leader(ctx, 1)
	if err != nil {
		return err
	}
	writer := &harness.Client{Addr: leader.Client}
	defer writer.Close()
	var readers []*harness.Client
	for _, n := range slices.DeleteFunc(slices.Clone(s.Nodes), func(n *harness.Node) bool { return n == leader }) {
		reader := &harness.Client{Addr: n.Client}
		defer reader.Close()
		if _, _, err := reader.Do("READONLY"); err != nil {
			return err
		}
		readers = append(readers, reader)
	}
	var ages load.Histogram
	start := time.Now()
	for i := 0; time.Since(start) < s.measure; i++ {
		count, _, err := writer.Do("INCR", "count")
		if err != nil {
			return err
		}
		age, err := staleFor(ctx, readers[i%len(readers)], fmt.Sprint(count))
		if err != nil {
			return err
		}
		ages.Add(age, 1)
	}
	say(start, "%d writes %s; the old value was still read after: p50 %.1f ms, p99 %.1f ms, at most %.1f ms",
		ages.Count(), company, millis(ages.Quantile(0.5)), millis(ages.Quantile(0.99)), millis(ages.Max()))
	return nil
}

// staleFor reads the count until it is want, and returns when the last read began that was
// not, from now; 0 if there was none.
func staleFor(ctx context.Context, reader *harness.Client, want string) (age time.Duration, err error) {
	for start := time.Now(); ; {
		asked := time.Since(start)
		got, _, err := reader.Do("GET", "count")
		if err != nil || got == want {
			return age, err
		}
		if age = asked; age > timeout {
			return age, fmt.Errorf("%s still has the count %v after %v, not %s", reader.Addr, got, age, want)
		}
		if err := pause(ctx, time.Millisecond); err != nil {
			return age, err
		}
	}
}
