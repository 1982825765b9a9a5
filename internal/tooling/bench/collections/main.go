// Command collections compares the CPU time that two programs need for strings and collections.
// Each runs on three nodes. They take turns, so that other load on the host affects both alike.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/tooling/harness"
)

const (
	connections = 6
	depth       = 100 // commands in a pipeline
	turnKeys    = 10 * connections * depth
)

var (
	oldProgram = flag.String("old", "", "the binary to compare with (default: the last release)")
	newProgram = flag.String("new", "", "the binary to measure (default: built from this tree)")
	turns      = flag.Int("turns", 10, fmt.Sprintf("the number of keys, in units of %d", turnKeys))
	only       = flag.String("only", "", "a regular expression for the names of the workloads")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	chosen, err := regexp.Compile(*only)
	if err != nil {
		return err
	}
	if *oldProgram == "" {
		if *oldProgram, err = harness.Released(harness.LastRelease); err != nil {
			return err
		}
	}
	fmt.Println("| workload | command | old, µs | new, µs | new ÷ old |\n|---|---|--:|--:|--:|")
	for _, w := range workloads {
		if !chosen.MatchString(w.name) {
			continue
		}
		if err := compare(w); err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
	}
	return nil
}

// compare runs a workload on two new clusters.
func compare(w workload) error {
	var clusters [2]*harness.Cluster
	for i, program := range []string{*oldProgram, *newProgram} {
		root, err := harness.TempRoot()
		if err != nil {
			return err
		}
		defer os.RemoveAll(root)
		specs := harness.Three(1)
		for n := range specs {
			specs[n].Bin = program
		}
		c, err := harness.New(root, harness.Settings{Shards: 256, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
		if err != nil {
			return err
		}
		defer c.Close()
		if err := c.Start(); err != nil {
			return err
		}
		clusters[i] = c
	}
	if err := errors.Join(awaitHealthy(clusters[0]), awaitHealthy(clusters[1])); err != nil {
		return err
	}
	var all [2]float64
	for _, command := range w.commands {
		words := strings.Fields(command)
		used, err := measure(clusters, words)
		if err != nil {
			return err
		}
		printRow(w.name, words[0], used)
		all[0] += used[0]
		all[1] += used[1]
	}
	printRow(w.name, "all", all)
	return nil
}

func awaitHealthy(c *harness.Cluster) error {
	return harness.Await(time.Minute, func(ctx context.Context) error {
		if _, stderr, status := c.Nodes[0].CLI(time.Minute, "status", "--check"); status != 0 {
			return errors.New(stderr)
		}
		return c.Nodes[0].Serving(ctx)
	})
}

func printRow(workload, command string, used [2]float64) {
	fmt.Printf("| %s | %s | %.0f | %.0f | %.2f |\n", workload, command, used[0], used[1], used[1]/used[0])
}

// measure returns each cluster's µs of CPU time for a command. That includes what it does
// in the background during the other's turns.
func measure(clusters [2]*harness.Cluster, words []string) (used [2]float64, err error) {
	before := [2]float64{cpuSeconds(clusters[0]), cpuSeconds(clusters[1])}
	for turn := range *turns {
		commands := make([][]string, turnKeys)
		for i := range commands {
			commands[i] = expand(words, turn*turnKeys+i)
		}
		for _, c := range clusters {
			if err := send(c, commands); err != nil {
				return used, err
			}
		}
	}
	for i, c := range clusters {
		used[i] = (cpuSeconds(c) - before[i]) * 1e6 / float64(*turns*turnKeys)
	}
	return used, nil
}

func cpuSeconds(c *harness.Cluster) (sum float64) {
	for _, n := range c.Nodes {
		sum += harness.CPUSeconds(n.Pid())
	}
	return sum
}

func send(c *harness.Cluster, commands [][]string) error {
	var clients errgroup.Group
	for i, share := range slices.Collect(slices.Chunk(commands, len(commands)/connections)) {
		clients.Go(func() error {
			client := &harness.Client{Addr: c.Nodes[i%len(c.Nodes)].Client}
			defer client.Close()
			for pipeline := range slices.Chunk(share, depth) {
				for _, result := range client.Pipeline(pipeline...) {
					if result.Err != nil {
						return result.Err
					}
				}
			}
			return nil
		})
	}
	return clients.Wait()
}
