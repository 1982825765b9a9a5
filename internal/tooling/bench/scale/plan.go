package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxHosts is how many names the harness has for automatic hosts.
const maxHosts = 26

// plan says which cells to measure, and how. A cell is a workload from one kind of
// clients on one number of hosts.
type plan struct {
	hosts            []int
	workloads, kinds []string
	runs, turns      int

	bin, apps, plot string
	baseBin         string
	procs           int
	quota           float64 // cores
	roundTrip       time.Duration

	conns, queues, workers   int
	settle, warmup, duration time.Duration
	learn                    time.Duration // the warm-up of a workload that colocates
}

func parsePlan(args []string) (p plan, err error) {
	flags := flag.NewFlagSet("scale", flag.ExitOnError)
	p.addSharedFlags(flags)
	hosts := flags.String("hosts", "3,4,6,12", "numbers of automatic hosts")
	names := flags.String("workloads", "get,set,pipeline,sessions,mget,mset,multi,sidekiq,celery,rq,laravel,bullmq", "what the clients send, of "+strings.Join(workloadNames(), ", "))
	chosen := flags.String("clients", spread, "kinds of clients, of "+strings.Join(kinds, ", "))
	flags.IntVar(&p.runs, "runs", 1, "how often to measure everything; the last tables give medians and ranges")
	flags.StringVar(&p.bin, "bin", "", "the shardkv binary (default: built from this tree)")
	flags.StringVar(&p.baseBin, "base-bin", "", "another binary for the three hosts that ratios refer to")
	flags.IntVar(&p.turns, "turns", 3, "how often a cluster and its base each take a workload in a run")
	flags.StringVar(&p.plot, "plot", "", "write the plot to this SVG `file`")
	flags.Float64Var(&p.quota, "quota", minQuota, "cores for each node during plain commands; 0 is no quota")
	flags.IntVar(&p.conns, "conns", 50, "clients for each host, except those of queues")
	flags.IntVar(&p.queues, "queues", 24, "job queues")
	flags.DurationVar(&p.warmup, "warmup", 2*time.Second, "unmeasured time of each turn")
	flags.DurationVar(&p.learn, "learn", learningTime, "unmeasured time of sidekiq and laravel, in which the planner colocates their shards")
	flags.DurationVar(&p.duration, "duration", 5*time.Second, "measured time of each turn")
	_ = flags.Parse(args) // It exits on an error.
	if flags.NArg() > 0 {
		return p, fmt.Errorf("unexpected argument %q: see -help", flags.Arg(0))
	}
	if p.hosts, err = parseHosts(*hosts); err != nil {
		return p, err
	}
	if p.workloads, err = choose("-workloads", *names, workloadNames()); err != nil {
		return p, err
	}
	if p.kinds, err = choose("-clients", *chosen, kinds); err != nil {
		return p, err
	}
	return p, p.validate()
}

// addSharedFlags defines the flags that the comparison of costs has too.
func (p *plan) addSharedFlags(flags *flag.FlagSet) {
	cache, _ := os.UserCacheDir() // Without one, the check for BullMQ asks for -apps.
	apps := cmp.Or(os.Getenv("SHARDKV_APPS"), filepath.Join(cache, "shardkv", "apps"))
	flags.StringVar(&p.apps, "apps", apps, "the folder into which make apps has installed BullMQ")
	flags.IntVar(&p.procs, "procs", 1, "GOMAXPROCS of each node; 0 is Go's default")
	flags.DurationVar(&p.roundTrip, "rtt", 0, "round trip added between the nodes")
	flags.IntVar(&p.workers, "workers", 2, "workers of each queue, which has as many producers")
	flags.DurationVar(&p.settle, "settle", 25*time.Second, "longest wait for the hosts to lead equally many groups")
}

func (p plan) validate() error {
	var faults []error
	if min(p.runs, p.turns, p.conns, p.queues, p.workers) < 1 || p.duration <= 0 {
		faults = append(faults, errors.New("-runs, -turns, -conns, -queues, -workers and -duration must be positive"))
	}
	if p.quota != 0 && p.quota < minQuota {
		faults = append(faults, fmt.Errorf("-quota must be 0 or at least %v", minQuota))
	}
	if p.plot != "" && p.hosts[0] != baseHosts {
		faults = append(faults, errors.New("-plot needs its base: add 3 to -hosts"))
	}
	return errors.Join(faults...)
}

func parseHosts(list string) (hosts []int, err error) {
	for field := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(field)
		if err != nil || n < replicas || n > maxHosts {
			return nil, fmt.Errorf("-hosts has %q: give numbers from %d to %d", field, replicas, maxHosts)
		}
		hosts = append(hosts, n)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts), nil
}

// choose returns the names in a list, in the order of known.
func choose(option, list string, known []string) ([]string, error) {
	given := strings.Split(list, ",")
	for _, name := range given {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("%s has %q: choose from %s", option, name, strings.Join(known, ", "))
		}
	}
	unwanted := func(name string) bool { return !slices.Contains(given, name) }
	return slices.DeleteFunc(slices.Clone(known), unwanted), nil
}
