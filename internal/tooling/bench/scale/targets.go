package main

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"shardkv/internal/tooling/harness"
)

// learningTime is how long the planner may take to bring together the shards of a steady load.
const learningTime = 100 * time.Second

// target has fixed limits for one operation of a workload that spans groups.
type target struct {
	name, cluster string
	workload      workload
	queues        int
	warmup        time.Duration
	limits        costs
}

var targets = []target{
	{"get", "six", workloadOf("get"), 0, 0, costs{peerCalls: 0.22}},
	{"mget", "four", workloadOf("mget"), 0, 0, costs{allocations: 90, peerCalls: 0.35}},
	{"mget-alone", "four", workloadOf("mget-alone"), 0, 0, costs{peerCalls: 4}},
	{"mset", "four", workloadOf("mset"), 0, 0, costs{allocations: 750, peerCalls: 1}},
	{"multi", "four", workloadOf("multi"), 0, 0, costs{allocations: 400, peerCalls: 1}},
	{"multi-mixed", "four", workloadOf("multi-mixed"), 0, 0, costs{allocations: 550, peerCalls: 1}},
	{"sidekiq", "four", workloadOf("sidekiq"), 24, 0, costs{allocations: 950, lostAttempts: 0.05}},
	{"rq", "four", workloadOf("rq"), 24, 0, costs{entries: 2.5}},
	{"sidekiq-colocated", "four", workloadOf("sidekiq"), 3, learningTime, costs{twoPhase: 0.01}},
	{"laravel-colocated", "four", workloadOf("laravel"), 3, learningTime, costs{twoPhase: 0.01}},
	{"both-colocated", "four", workload{start: startSidekiqAndLaravel, round: 480, jobs: true}, 6, learningTime, costs{twoPhase: 0.01}},
	{"celery-colocated", upgraded, workloadOf("celery"), 3, learningTime, costs{twoPhase: 0.01}},
	{"bullmq", upgraded, workloadOf("bullmq"), 6, 0, costs{lostAttempts: 0.1}},
}

// startSidekiqAndLaravel gives each program half of the queues.
func startSidekiqAndLaravel(t *traffic, clients []route) error {
	programs := []imitation{sidekiq, laravel}
	for i, q := range queuesOf(clients, t.workers) {
		if err := programs[i%2].startQueue(t, q); err != nil {
			return err
		}
	}
	return nil
}

// runTargets prints a row for each target, and fails if a count is over its limit.
func runTargets(ctx context.Context, args []string) error {
	p, names, err := parseTargetPlan(args)
	if err != nil {
		return err
	}
	fmt.Print(costHeader("for an operation (limit)"))
	var missed []string
	for _, t := range targets {
		if !slices.Contains(names, t.name) {
			continue
		}
		used, err := t.measure(ctx, p)
		if err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		fmt.Print(t.markdown(used))
		missed = append(missed, t.excesses(used)...)
	}
	if len(missed) > 0 {
		return fmt.Errorf("lower these counts:\n%s", strings.Join(missed, "\n"))
	}
	fmt.Println("\nNo count is over its limit.")
	return nil
}

func parseTargetPlan(args []string) (p costPlan, names []string, err error) {
	for _, t := range targets {
		names = append(names, t.name)
	}
	p = costPlan{plan: plan{conns: 50}, kind: sentinel, rounds: 3}
	flags := flag.NewFlagSet("scale targets", flag.ExitOnError)
	p.addSharedFlags(flags)
	only := flags.String("only", strings.Join(names, ","), "the targets to check")
	flags.StringVar(&p.new, "new", "", "the commit or binary to check (default: built from this tree)")
	_ = flags.Parse(args) // It exits on an error.
	switch {
	case flags.NArg() > 0:
		return p, nil, fmt.Errorf("unexpected argument %q: see -help", flags.Arg(0))
	case p.workers < 1:
		return p, nil, fmt.Errorf("-workers is %d: give a positive number", p.workers)
	}
	p.formedBy = p.new // Only the lack of key families matters to the targets.
	names, err = choose("-only", *only, names)
	if err == nil && slices.Contains(names, "bullmq") {
		err = findBullMQ(p.apps)
	}
	return p, names, err
}

// measure uses a new cluster, whose planner has learnt nothing from other targets.
func (t target) measure(ctx context.Context, p costPlan) (used costs, err error) {
	p.queues = t.queues
	p.warmup = t.warmup
	c := comparison{costPlan: p, cluster: t.cluster}
	w := t.workload
	if !w.jobs {
		w.round *= 8 // Each of the 200 clients needs many operations, or connecting would dominate.
	}
	err = withCluster(clusterHosts[t.cluster], p.plan, func(cluster *harness.Cluster) error {
		s := &side{Cluster: cluster, release: p.new}
		if err := c.form(ctx, s); err != nil {
			return err
		}
		if err := c.warmUp(ctx, s, w); err != nil {
			return err
		}
		for range p.rounds {
			if err := c.measure(ctx, s, w); err != nil {
				return err
			}
		}
		used = typical(s.rounds, w.round)
		return nil
	})
	return used, err
}

func (t target) excesses(used costs) (lines []string) {
	for _, count := range costColumns {
		limit, limited := t.limits[count]
		if (limited || count == failures) && used[count] > limit {
			lines = append(lines, fmt.Sprintf("%s %s: %s, and the limit is %s", t.name, count, rounded(used[count]), rounded(limit)))
		}
	}
	return lines
}

func (t target) markdown(used costs) string {
	fields := []string{t.cluster, t.name}
	for _, count := range costColumns {
		field := rounded(used[count])
		if limit, limited := t.limits[count]; limited {
			field += " (" + rounded(limit) + ")"
		}
		fields = append(fields, field)
	}
	return markdownRow(fields)
}
