package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

const (
	// roundTimeout bounds one measurement, which takes seconds.
	roundTimeout = 5 * time.Minute
	// diskPoll is the pause between two scans of the files.
	diskPoll = 200 * time.Millisecond
	// confirmFactor multiplies the rounds of a workload that is over a limit.
	confirmFactor = 3
	// patientClients keeps a stall of the machine from failing operations.
	patientClients = "[client]\ntimeout = \"9s\"\n"
)

// runCosts prints a table for each cluster, and fails if a count is over its limit.
func runCosts(ctx context.Context, args []string) error {
	p, err := parseCostPlan(args)
	if err != nil {
		return err
	}
	allowed, err := parseAllowances(allowancesText)
	if err != nil {
		return err
	}
	if slices.Contains(p.workloads, "bullmq") {
		if err := findBullMQ(p.apps); err != nil {
			return err
		}
	}
	var excesses []string
	for _, name := range p.clusters {
		c := comparison{costPlan: p, cluster: name, allowed: allowed}
		if err := c.run(ctx); err != nil {
			return fmt.Errorf("cluster %s: %w", name, err)
		}
		excesses = append(excesses, c.excesses...)
	}
	if len(excesses) > 0 {
		return fmt.Errorf("lower these counts, or give each a line in %s:\n%s", allowancesFile, strings.Join(excesses, "\n"))
	}
	fmt.Println("\nNo count is over its limit.")
	return nil
}

// comparison runs the workloads on one kind of cluster.
type comparison struct {
	costPlan
	cluster  string
	allowed  allowances
	sides    [2]side // the old release, and the new one
	excesses []string
}

// side is the cluster of one release.
type side struct {
	*harness.Cluster
	release  string // see findProgram
	overhead overhead
	rounds   []costs // of the current workload
}

// onBoth works on both sides at once. Batches grow when the machine is busy, so counts are
// comparable only if both releases meet the same load.
func (c *comparison) onBoth(ctx context.Context, work func(context.Context, *side) error) error {
	both, ctx := errgroup.WithContext(ctx)
	for i, name := range []string{"old", "new"} {
		both.Go(func() error {
			if err := work(ctx, &c.sides[i]); err != nil {
				return fmt.Errorf("%s release: %w", name, err)
			}
			return nil
		})
	}
	return both.Wait()
}

func (c *comparison) run(ctx context.Context) error {
	hosts := clusterHosts[c.cluster]
	return withCluster(hosts, c.plan, func(first *harness.Cluster) error {
		return withCluster(hosts, c.plan, func(second *harness.Cluster) error {
			c.sides = [2]side{{Cluster: first, release: c.old}, {Cluster: second, release: c.new}}
			if err := c.onBoth(ctx, c.form); err != nil {
				return err
			}
			fmt.Print("\n", costHeader("for an operation, old → new"))
			fmt.Print(costRow{c.cluster, "an idle second", 1, c.sides[0].overhead.perSecond, c.sides[1].overhead.perSecond}.markdown(nil))
			for _, name := range c.workloads {
				if err := c.compare(ctx, workloadOf(name)); err != nil {
					return fmt.Errorf("%s: %w", name, errors.Join(err, allRunning(first), allRunning(second)))
				}
			}
			return nil
		})
	})
}

// form starts a side's cluster, and waits until it is at rest.
func (c *comparison) form(ctx context.Context, s *side) error {
	if c.cluster == upgraded {
		for _, n := range s.Nodes {
			n.Env = append(n.Env, "SHARDKV_CLUSTER_KEY_FAMILIES=[]")
		}
	}
	upgrades := c.cluster == upgraded && s.release != c.formedBy
	if upgrades {
		if err := startRelease(ctx, s.Cluster, c.formedBy); err != nil {
			return err
		}
	}
	if err := startRelease(ctx, s.Cluster, s.release); err != nil {
		return err
	}
	if upgrades {
		if _, stderr, status := s.Nodes[0].CLI(formTimeout, "upgrade", "finalize"); status != 0 {
			return fmt.Errorf("upgrade finalize: %s", stderr)
		}
	}
	led, err := awaitRest(ctx, s.Cluster, c.settle)
	if err != nil {
		return err
	}
	if slices.Max(led)-slices.Min(led) > 1 {
		fmt.Printf("\nThe hosts of one release lead %v groups, which may skew its counts. Raise -settle.\n", led)
	}
	s.overhead, err = measureOverhead(ctx, s.Cluster)
	return err
}

// startRelease starts all nodes with a release, after it has stopped those that run.
func startRelease(ctx context.Context, c *harness.Cluster, release string) error {
	program, err := findProgram(release)
	if err != nil {
		return err
	}
	var stops errgroup.Group
	for _, n := range c.Nodes {
		n.Bin = program
		n.Extra = patientClients
		if len(c.Nodes) == baseHosts { // Whether its clients are spread would depend on the machine's load.
			n.Extra += "sentinel_spread = false\n"
		}
		if n.Running() {
			stops.Go(func() error {
				_, err := n.Stop()
				return err
			})
		}
	}
	if err := stops.Wait(); err != nil {
		return err
	}
	if err := c.Start(); err != nil {
		return err
	}
	_, err = awaitRest(ctx, c, 0)
	return err
}

// compare prints the row of a workload, and notes its counts that are over their limits.
func (c *comparison) compare(ctx context.Context, w workload) error {
	if err := c.onBoth(ctx, func(ctx context.Context, s *side) error { return c.warmUp(ctx, s, w) }); err != nil {
		return err
	}
	row, err := c.addRounds(ctx, w, c.rounds)
	if err == nil && len(row.excesses(c.allowed)) > 0 {
		row, err = c.addRounds(ctx, w, (confirmFactor-1)*c.rounds)
	}
	if err != nil {
		return err
	}
	fmt.Print(row.markdown(c.allowed))
	c.excesses = append(c.excesses, row.excesses(c.allowed)...)
	return nil
}

// addRounds measures both sides some more times, and sums up all their rounds.
func (c *comparison) addRounds(ctx context.Context, w workload, rounds int) (costRow, error) {
	old, new := &c.sides[0], &c.sides[1]
	for range rounds {
		if err := c.onBoth(ctx, func(ctx context.Context, s *side) error { return c.measure(ctx, s, w) }); err != nil {
			return costRow{}, err
		}
		if last := len(old.rounds) - 1; c.verbose {
			fmt.Print(costRow{c.cluster, fmt.Sprint("round ", last+1), w.round, old.rounds[last], new.rounds[last]}.markdown(nil))
		}
	}
	return costRow{c.cluster, w.name, w.round, typical(old.rounds, w.round), typical(new.rounds, w.round)}, nil
}

func (c *comparison) warmUp(ctx context.Context, s *side, w workload) error {
	s.rounds = nil
	if err := w.prepare(s.Cluster); err != nil || c.warmup == 0 {
		return err
	}
	clients, err := routes(ctx, s.Cluster, c.kind, w.clientCount(c.plan, s.Cluster))
	if err != nil {
		return err
	}
	t := newTraffic(ctx, c.plan, c.kind, unlimited)
	defer t.stop()
	if err := w.start(t, clients); err != nil {
		return err
	}
	wake.Sleep(ctx, c.warmup)
	return ctx.Err()
}

// measure adds a round. It has a fixed number of operations, so both sides store the same data,
// and none is under way while the counters are read.
func (c *comparison) measure(ctx context.Context, s *side, w workload) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	clients, err := routes(ctx, s.Cluster, c.kind, w.clientCount(c.plan, s.Cluster))
	if err != nil {
		return err
	}
	t := newTraffic(ctx, c.plan, c.kind, w.round)
	defer t.stop()
	used, took, err := costsDuring(ctx, s.Cluster, func(disk *diskMeter) error {
		if err := w.start(t, clients); err != nil {
			return err
		}
		return awaitEnd(t, disk)
	})
	if err != nil {
		return err
	}
	used[failures] = float64(t.failed.Load())
	used.subtract(s.overhead.perReading, 1)
	used.subtract(s.overhead.perSecond, took.Seconds())
	used[peerCalls] = max(0, used[peerCalls]) // The overhead is an estimate.
	used.divide(float64(t.done.Load()))
	s.rounds = append(s.rounds, used)
	return nil
}

// awaitEnd returns when each operation has succeeded or failed.
func awaitEnd(t *traffic, disk *diskMeter) error {
	for t.done.Load()+t.failed.Load() < t.operations {
		if err := disk.scan(); err != nil {
			return err
		}
		if !wake.Sleep(t.ctx, diskPoll) {
			return fmt.Errorf("%d of %d operations are done: %w", t.done.Load(), t.operations, t.ctx.Err())
		}
	}
	if t.done.Load() == 0 {
		return errors.New("no operation succeeded")
	}
	return nil
}
