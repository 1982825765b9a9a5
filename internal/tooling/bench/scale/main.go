// Scale measures clusters of several sizes on one Linux machine, with a group on
// each three processes and the ctrler on the first three. The processes share the
// cores, so it paces the load and reports costs instead of throughput.
//
//	go run ./internal/tooling/bench/scale -out DIR
//
// It prints a Markdown table, and writes scale.md and scale.svg.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	replicas = 3
	maxNodes = 192
	maxRate  = 100_000
)

type options struct {
	sizes      []int
	bin, out   string
	rate       int // operations per second and group
	load, idle time.Duration
	keep       bool
}

func main() {
	o, err := parseFlags()
	if err != nil {
		fmt.Fprintln(os.Stderr, "scale:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "scale:", err)
		os.Exit(1)
	}
}

func parseFlags() (o options, err error) {
	sizes := flag.String("sizes", "3,6,12,24,48", "numbers of processes, each a multiple of 3")
	flag.StringVar(&o.bin, "bin", "", "the shardkv binary (default: built from this tree)")
	flag.StringVar(&o.out, "out", ".", "folder for scale.md and scale.svg")
	flag.IntVar(&o.rate, "rate", 100, "operations per second for each group, half SET and half GET")
	flag.DurationVar(&o.load, "load", 20*time.Second, "time measured under load")
	flag.DurationVar(&o.idle, "idle", 15*time.Second, "time measured without load")
	flag.BoolVar(&o.keep, "keep", false, "print the last cluster's addresses and keep it up until interrupted")
	flag.Parse()
	if flag.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q: see -help", flag.Arg(0))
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

func run(ctx context.Context, o options) (err error) {
	if err := os.MkdirAll(o.out, 0o755); err != nil {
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
		err := withCluster(size, o.bin, func(c *harness.Cluster) error {
			r, err := measure(ctx, c, o)
			if err != nil {
				return err
			}
			results = append(results, r)
			return publish(ctx, c, o, results)
		})
		if err != nil {
			return fmt.Errorf("%d processes: %w", size, err)
		}
	}
	return nil
}

// publish writes the files after each size, so that a failure loses no earlier result.
func publish(ctx context.Context, c *harness.Cluster, o options, results []result) error {
	err := errors.Join(
		os.WriteFile(filepath.Join(o.out, "scale.md"), []byte(table(results)), 0o644),
		os.WriteFile(filepath.Join(o.out, "scale.svg"), []byte(chart(results)), 0o644))
	if err != nil || len(results) < len(o.sizes) {
		return err
	}
	fmt.Print(table(results))
	if o.keep {
		fmt.Printf("\nThe cluster runs until process %d is interrupted: http://%s/, Redis at %s, files in %s\n",
			os.Getpid(), c.Nodes[0].HTTP, c.Nodes[0].Client, c.Root)
		<-ctx.Done()
	}
	return nil
}
