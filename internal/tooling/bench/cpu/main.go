// Command cpu measures the CPU time that an operation takes the leader and a follower of three
// hosts, beside the last release and one Redis that syncs every write. All clients are at the
// leader. The stores take turns, so that other load on the machine affects them alike.
//
//	go run ./internal/tooling/bench/cpu -h
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"syscall"

	"shardkv/internal/tooling/harness"
)

type options struct {
	old, new, only string
	rounds         int
}

func main() {
	var o options
	flag.StringVar(&o.old, "old", "", "the `binary` to compare with (default: the last release)")
	flag.StringVar(&o.new, "new", "", "the `binary` to measure (default: built from this tree)")
	flag.StringVar(&o.only, "only", "", "run only the workloads that match this `regexp`")
	flag.IntVar(&o.rounds, "rounds", 5, "the `number` of turns that each store gets")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "cpu:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) (err error) {
	chosen, err := regexp.Compile(o.only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	if flag.NArg() > 0 || o.rounds < 1 {
		return errors.New("want only flags, and -rounds above 0")
	}
	if o.old == "" {
		if o.old, err = harness.Released(harness.LastRelease); err != nil {
			return err
		}
	}
	var stores [3]store
	defer func() {
		for i := range stores {
			err = errors.Join(err, stores[i].close())
		}
	}()
	if err := errors.Join(stores[0].startCluster(o.new), stores[1].startCluster(o.old), stores[2].startRedis()); err != nil {
		return err
	}
	fmt.Println("| workload | leader, µs | ÷ old | ÷ Redis | follower, µs | ÷ old |\n|---|--:|--:|--:|--:|--:|")
	for _, w := range workloads {
		if !chosen.MatchString(w.name) {
			continue
		}
		if err := compare(ctx, &stores, w, o.rounds); err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
	}
	return nil
}

// compare prints the medians of a workload's rounds. The stores are the new one, the old one and Redis.
func compare(ctx context.Context, stores *[3]store, w workload, rounds int) error {
	for i := range stores {
		if err := stores[i].prepare(w); err != nil {
			return err
		}
	}
	var leader, leaderToOld, leaderToRedis, follower, followerToOld []float64
	for round := range rounds {
		var used [len(stores)]cost
		for turn := range stores {
			i := (round + turn) % len(stores)
			var err error
			if used[i], err = stores[i].measure(ctx, w); err != nil {
				return err
			}
		}
		new, old, redis := used[0], used[1], used[2]
		leader = append(leader, new.leader)
		leaderToOld = append(leaderToOld, new.leader/old.leader)
		leaderToRedis = append(leaderToRedis, new.leader/redis.leader)
		follower = append(follower, new.follower)
		followerToOld = append(followerToOld, new.follower/old.follower)
	}
	fmt.Printf("| %s | %.1f | %.2f | %.1f | %.1f | %.2f |\n", w.name,
		median(leader), median(leaderToOld), median(leaderToRedis), median(follower), median(followerToOld))
	return nil
}

func median(samples []float64) float64 {
	return slices.Sorted(slices.Values(samples))[len(samples)/2]
}
