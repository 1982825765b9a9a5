package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	replicas = 3
	maxNodes = 192
	maxRate  = 100_000
)

type costOptions struct {
	sizes      []int
	bin        string
	rate       int // operations per second and group
	load, idle time.Duration
	keep       bool
}

func parseCostFlags(args []string) (o costOptions, err error) {
	flags := flag.NewFlagSet("scale costs", flag.ExitOnError)
	sizes := flags.String("sizes", "3,6,12,24,48", "numbers of processes, each a multiple of 3")
	flags.StringVar(&o.bin, "bin", "", "the shardkv binary (default: built from this tree)")
	flags.IntVar(&o.rate, "rate", 100, "operations per second for each group, half SET and half GET")
	flags.DurationVar(&o.load, "load", 20*time.Second, "time measured under load")
	flags.DurationVar(&o.idle, "idle", 15*time.Second, "time measured without load")
	flags.BoolVar(&o.keep, "keep", false, "print the last cluster's addresses and keep it up until interrupted")
	_ = flags.Parse(args) // It exits on an error.
	if flags.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q: see -help", flags.Arg(0))
	}
	if o.rate < clients || o.rate > maxRate || min(o.load, o.idle) < time.Second {
		return o, fmt.Errorf("give a -rate from %d to %d, and at least 1s for -load and -idle", clients, maxRate)
	}
	o.sizes, err = parseSizes(*sizes)
	return o, err
}

func parseSizes(list string) (sizes []int, err error) {
	for field := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(field)
		if err != nil || n < replicas || n > maxNodes || n%replicas != 0 {
			return nil, fmt.Errorf("-sizes has %q: give multiples of %d up to %d, such as 3,24", field, replicas, maxNodes)
		}
		sizes = append(sizes, n)
	}
	slices.Sort(sizes)
	return slices.Compact(sizes), nil
}

// runCosts measures clusters with a group on each three processes and the ctrler on the
// first three. The processes share the cores, so it paces the load.
func runCosts(ctx context.Context, args []string) error {
	o, err := parseCostFlags(args)
	if err != nil {
		return err
	}
	if o.bin == "" {
		if o.bin, err = harness.Binary(); err != nil {
			return err
		}
	}
	var results []result
	for _, size := range o.sizes {
		fmt.Fprintf(os.Stderr, "measuring %d processes\n", size)
		err := withFixedGroups(size, o.bin, func(c *harness.Cluster) error {
			r, err := measure(ctx, c, o)
			if err != nil {
				return err
			}
			results = append(results, r)
			if len(results) == len(o.sizes) {
				publish(ctx, c, o, results)
			}
			return nil
		})
		if err != nil {
			if 0 < len(results) && len(results) < len(o.sizes) {
				fmt.Print(table(results)) // A failure loses no earlier result.
			}
			return fmt.Errorf("%d processes: %w", size, err)
		}
	}
	return nil
}

// publish prints the table while the last cluster still runs.
func publish(ctx context.Context, c *harness.Cluster, o costOptions, results []result) {
	fmt.Print(table(results))
	if o.keep {
		fmt.Printf("\nThe cluster runs until process %d is interrupted: http://%s/, Redis at %s, files in %s\n",
			os.Getpid(), c.Nodes[0].HTTP, c.Nodes[0].Client, c.Root)
		<-ctx.Done()
	}
}
