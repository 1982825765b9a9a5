package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"shardkv/internal/tooling/harness"
)

// upgraded names four hosts that another release has formed. They have no key families,
// like a cluster that has been upgraded ever since release 0.4.0.
const upgraded = "upgraded"

var (
	clusterNames = []string{"three", "four", upgraded}
	clusterHosts = map[string]int{"three": 3, "four": 4, "six": 6, upgraded: 4}
)

// costPlan says which costs to compare.
type costPlan struct {
	plan
	clusters []string
	kind     string
	rounds   int
	verbose  bool

	old, new, formedBy string // see findProgram
}

func parseCostPlan(args []string) (p costPlan, err error) {
	flags := flag.NewFlagSet("scale costs", flag.ExitOnError)
	p.addSharedFlags(flags)
	clusters := flags.String("clusters", strings.Join(clusterNames, ","), "three hosts, four hosts, and four that were upgraded and finalized")
	names := flags.String("workloads", strings.Join(workloadNames(), ","), "what the clients send")
	flags.StringVar(&p.kind, "clients", sentinel, "the kind of clients, one of "+strings.Join(kinds, ", "))
	flags.StringVar(&p.old, "old", harness.LastRelease, "the commit or binary to compare with")
	flags.StringVar(&p.new, "new", "", "the commit or binary to check (default: built from this tree)")
	flags.StringVar(&p.formedBy, "formed-by", harness.LastRelease, "the commit or binary that forms the upgraded cluster")
	flags.IntVar(&p.conns, "conns", 16, "clients for each host, except those of queues")
	flags.IntVar(&p.queues, "queues", 6, "job queues")
	flags.IntVar(&p.rounds, "rounds", 3, "measurements of each workload; three times as many if a count is over its limit")
	flags.DurationVar(&p.warmup, "warmup", 0, "unmeasured load before each workload")
	flags.BoolVar(&p.verbose, "v", false, "print each round too")
	_ = flags.Parse(args) // It exits on an error.
	switch {
	case flags.NArg() > 0:
		return p, fmt.Errorf("unexpected argument %q: see -help", flags.Arg(0))
	case min(p.conns, p.queues, p.workers, p.rounds) < 1:
		return p, errors.New("-conns, -queues, -workers and -rounds must be positive")
	case !slices.Contains(kinds, p.kind):
		return p, fmt.Errorf("-clients is %q: choose one of %s", p.kind, strings.Join(kinds, ", "))
	}
	if p.clusters, err = choose("-clusters", *clusters, clusterNames); err != nil {
		return p, err
	}
	p.workloads, err = choose("-workloads", *names, workloadNames())
	return p, err
}

var commitHash = regexp.MustCompile(`^[0-9a-f]{7,40}$`)

// findProgram returns the binary for a path, for a commit, or for "", which is this tree.
// It takes no branch, because builds are cached by name.
func findProgram(name string) (string, error) {
	if name == "" {
		return harness.Binary()
	}
	if commitHash.MatchString(name) {
		return harness.Released(name)
	}
	if _, err := os.Stat(name); err != nil {
		return "", fmt.Errorf("give the hash of a commit or the path of a binary: %w", err)
	}
	return filepath.Abs(name)
}
