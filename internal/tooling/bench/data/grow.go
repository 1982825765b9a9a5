package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/tooling/bench/load"
)

// growRounds is how often the two clusters take turns: what a machine gives changes by
// more within minutes than the data makes.
const growRounds = 3

// grow measures a cluster with all keys against one with a hundredth of them.
func grow(ctx context.Context, large *scene) error {
	return large.play(ctx, func(ctx context.Context, small *scene) error {
		small.keys /= 100
		for _, s := range []*scene{small, large} {
			if err := s.fill(ctx, usualValue, s.keys); err != nil {
				return err
			}
		}
		if err := large.settle(ctx); err != nil {
			return err
		}
		if err := compare(ctx, small, large); err != nil {
			return err
		}
		return errors.Join(small.reboot(ctx), large.reboot(ctx))
	})
}

// compare prints the speed of one cluster through that of another.
func compare(ctx context.Context, small, large *scene) error {
	var sets, gets []float64
	for range growRounds {
		few, err := small.speed(ctx)
		if err != nil {
			return err
		}
		many, err := large.speed(ctx)
		if err != nil {
			return err
		}
		sets, gets = append(sets, many[load.Set]/few[load.Set]), append(gets, many[load.Get]/few[load.Get])
	}
	slices.Sort(sets)
	slices.Sort(gets)
	fmt.Printf("           many keys against few, ascending: set %.2f, get %.2f\n", sets, gets)
	return nil
}

// speed measures SETs and then GETs a second, and the snapshots that the first node takes
// meanwhile. It leaves no merge to run in the other cluster's time.
func (s *scene) speed(ctx context.Context) (map[string]float64, error) {
	fmt.Printf("           %d keys:\n", s.keys)
	before, err := s.Nodes[0].Metrics(ctx)
	if err != nil {
		return nil, err
	}
	rates := map[string]float64{}
	for _, op := range []string{load.Set, load.Get} {
		if rates[op], err = s.full(ctx, s.spec(op, usualValue, s.keys)); err != nil {
			return nil, err
		}
	}
	after, err := s.Nodes[0].Metrics(ctx)
	if err != nil {
		return nil, err
	}
	grown := func(name string) float64 { return after["shardkv_store_"+name] - before["shardkv_store_"+name] }
	if n := grown("checkpoint_seconds_count"); n > 0 {
		all, spill := 1e3*grown("checkpoint_seconds_sum")/n, 1e3*grown("spill_seconds_sum")/n
		fmt.Printf("           %.0f snapshots of a node, on average: %.0f ms to write the memtable, then %.0f ms\n", n, spill, all-spill)
	}
	return rates, s.settle(ctx)
}

// reboot measures status and memory, and a start after all nodes were killed.
func (s *scene) reboot(ctx context.Context) error {
	start := time.Now()
	if _, err := s.Nodes[0].Status(ctx); err != nil {
		return err
	}
	status := time.Since(start)
	_, anonymous, err := s.Nodes[0].RSS()
	if err != nil {
		return err
	}
	start = time.Now()
	for _, n := range s.Nodes {
		if err := n.Kill(); err != nil {
			return err
		}
	}
	if err := s.Start(); err != nil {
		return err
	}
	if err := s.AwaitServing(readyBound); err != nil {
		return err
	}
	say(start, "%d keys: all nodes killed and serving again; status took %.0f ms, a node %d MiB of anonymous memory", s.keys, millis(status), anonymous>>20)
	return nil
}
