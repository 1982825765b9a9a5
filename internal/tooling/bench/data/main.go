// Command data measures what the amount of data costs a cluster, and what else has no peer
// to be compared with: three nodes on this machine, each with every group, one scene at a time.
//
//	go run ./internal/tooling/bench/data move    a group joins and leaves, with and without clients
//	go run ./internal/tooling/bench/data kill    a group joins, and its leader or the donor's is killed meanwhile
//	go run ./internal/tooling/bench/data wipe    a node comes back without its disk
//	go run ./internal/tooling/bench/data grow    speed, boot and memory with little data and with much
//	go run ./internal/tooling/bench/data stale   how old reads after READONLY are
//	go run ./internal/tooling/bench/data idle    what a node without clients takes of a core
//	go run ./internal/tooling/bench/data churn   whether memory, disk and latency level off under a job queue
//	go run ./internal/tooling/bench/data cold    size of JSON records, reads from evicted files, restart and rebuild
//	go run ./internal/tooling/bench/data points  the time of a restore point, and what one every -duration costs writers
//
// It prints a line a step, and a scene takes up to half an hour. It uses the load
// generator of internal/tooling/bench, in this process, and starts the nodes by harness.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"shardkv/internal/tooling/bench/load"
	"shardkv/internal/tooling/harness"
)

const (
	shards      = 256
	readyBound  = 2 * time.Minute
	copyBound   = time.Hour // of what takes longer with more data
	usualValue  = 256       // bytes, as in internal/tooling/bench
	usualKeys   = 100_000
	fillClients = 256
	fillBatch   = 16
	timeout     = 10 * time.Second // of one request
)

// scene is a cluster and what was asked of it.
type scene struct {
	*harness.Cluster
	mib, value, keys, clients int
	rate, minutes             int
	heavy                     bool // clients write the values that move
	measure                   time.Duration
	dir                       string // in which clusters have their folders
	groups                    []int
	program                   string // of the nodes; "": built from this tree
	kvrocks, older            string // programs that cold compares with
}

var scenes = map[string]struct {
	groups []int
	run    func(ctx context.Context, s *scene) error
}{
	"move":   {[]int{1, 2}, move},
	"kill":   {[]int{1, 2}, kill},
	"wipe":   {[]int{1, 2, 3}, wipe},
	"grow":   {[]int{1, 2, 3}, grow},
	"stale":  {[]int{1}, stale},
	"idle":   {[]int{1, 2, 3}, idle},
	"churn":  {[]int{1, 2, 3}, churn},
	"cold":   {[]int{1, 2, 3}, cold},
	"points": {[]int{1, 2, 3}, restorePoints},
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "data:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	s := scene{}
	f := flag.NewFlagSet("data", flag.ContinueOnError)
	f.Usage = func() {
		fmt.Fprintln(f.Output(), "usage: go run ./internal/tooling/bench/data [flags] move|kill|wipe|grow|stale|idle|churn|cold|points\n\nMeasures a cluster of three nodes; go doc ./internal/tooling/bench/data explains the scenes.")
		f.PrintDefaults()
	}
	f.IntVar(&s.mib, "mib", 0, "`MiB` of values to move or to copy (default 1024), or of data in cold and points (default 128)")
	f.IntVar(&s.value, "value", 4096, "`bytes` of a value to move or to copy, or of a job")
	f.IntVar(&s.keys, "keys", 5_000_000, "`number` of keys of 256 bytes in the larger cluster of grow; the other has a hundredth")
	f.IntVar(&s.clients, "clients", 64, "`number` of clients")
	f.IntVar(&s.rate, "rate", 25, "`number` of jobs a second in churn")
	f.IntVar(&s.minutes, "minutes", 30, "`number` of minutes that churn runs")
	f.BoolVar(&s.heavy, "heavy", false, "clients overwrite the values that are moved or copied, not 100,000 others of 256 bytes")
	f.DurationVar(&s.measure, "duration", 10*time.Second, "measured `time` of each load")
	f.StringVar(&s.dir, "dir", "/var/tmp", "`folder` for the nodes' data; on a real disk, not in memory")
	f.StringVar(&s.kvrocks, "kvrocks", "", "Kvrocks `program` that cold compares with")
	f.StringVar(&s.older, "baseline", "", "older shardkv `program` that cold compares with")
	if err := f.Parse(args); err != nil {
		return err
	}
	if f.Arg(0) == "cold" || f.Arg(0) == "points" {
		s.mib = cmp.Or(s.mib, 128)
	}
	s.mib = cmp.Or(s.mib, 1024)
	chosen, ok := scenes[f.Arg(0)]
	if !ok || f.NArg() != 1 || min(s.mib, s.value, s.keys/100, s.clients, s.rate, s.minutes, int(s.measure)) < 1 {
		return errors.New("want flags first, with numbers above 0, then one of move, kill, wipe, grow, stale, idle, churn, cold and points (-h explains them)")
	}
	s.groups = chosen.groups
	return s.play(ctx, chosen.run)
}

// play calls run with a copy of the scene that has a new cluster, and removes that afterwards.
func (s scene) play(ctx context.Context, run func(context.Context, *scene) error) (err error) {
	root, err := os.MkdirTemp(s.dir, "shardkv-data-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(root)) }()
	specs := harness.Three(s.groups...)
	for i := range specs {
		specs[i].Bin = s.program
		specs[i].Extra = "[client]\nmax_staleness = \"1s\"\n" // only the scene stale sends READONLY
	}
	s.Cluster, err = harness.New(root, harness.Settings{Name: "data", Shards: shards, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if err := s.Start(); err != nil {
		return err
	}
	if err := harness.Await(readyBound, func(ctx context.Context) error { return s.joined(ctx, len(s.groups)) }); err != nil {
		return err
	}
	return run(ctx, &s)
}

// joined returns nil if so many groups are in the config, and serve.
func (s *scene) joined(ctx context.Context, groups int) error {
	st, err := s.Nodes[0].Status(ctx)
	if err != nil {
		return err
	}
	in := 0
	for _, g := range st.Groups {
		if g.InConfig {
			in++
		}
	}
	if in < groups {
		return fmt.Errorf("%d of %d groups have joined", in, groups)
	}
	return s.Nodes[0].Serving(ctx)
}

// say prints a line with the time that a step took.
func say(start time.Time, format string, args ...any) {
	fmt.Printf("%7.1f s  %s\n", time.Since(start).Seconds(), fmt.Sprintf(format, args...))
}

// spec is a load on all nodes.
func (s *scene) spec(op string, value, keys int) load.Spec {
	sp := load.Spec{Store: "resp", Op: op, Clients: s.clients, Value: value, Keys: keys, Pipeline: 1, Duration: s.measure, Timeout: timeout, Seed: 1}
	for _, n := range s.Nodes {
		if n.Running() {
			sp.Addrs = append(sp.Addrs, n.Client)
		}
	}
	return sp
}

// beside is the load beside which so many keys are moved or copied.
func (s *scene) beside(keys int) load.Spec {
	if s.heavy {
		return s.spec(load.Set, s.value, keys)
	}
	return s.spec(load.Set, usualValue, usualKeys)
}

// fill writes every key once.
func (s *scene) fill(ctx context.Context, value, keys int) error {
	sp := s.spec(load.Fill, value, keys)
	sp.Clients, sp.Pipeline = min(fillClients, keys), fillBatch
	start := time.Now()
	if _, err := load.Run(ctx, sp, &load.RESP{Spec: sp}); err != nil {
		return err
	}
	say(start, "%d keys of %d bytes written, %.0f a second", keys, value, float64(keys)/time.Since(start).Seconds())
	return nil
}

// command runs a shardkv command on the first node, and wants it to succeed.
func (s *scene) command(ctx context.Context, args ...string) error {
	ended := make(chan error, 1)
	go func() {
		_, errs, status := s.Nodes[0].CLI(copyBound, args...)
		if status != 0 {
			ended <- fmt.Errorf("shardkv %s: exit status %d: %s", strings.Join(args, " "), status, strings.TrimSpace(errs))
		}
		close(ended)
	}()
	select {
	case <-ctx.Done():
		return ctx.Err() // the nodes are killed, and so it ends
	case err := <-ended:
		return err
	}
}
