package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

// sentinelSample is how many clients show how evenly Sentinel spreads them.
const sentinelSample = 60

// spreadTime is ample for Sentinel to spread the clients of a busy leader.
const spreadTime = 8 * time.Second

// cell is the measurement of a workload from one kind of clients on one number of hosts.
type cell struct {
	run, hosts     int
	workload, kind string

	quota          float64 // cores of a node; 0 means none
	rate           float64 // operations a second
	busiest, total float64 // CPU seconds for an operation
	starved        float64 // threads of the load generator that waited for a core, on average
	counts         []float64
	failed         int64
}

// capacity is the rate under a quota. Without one the nodes compete for the machine's
// cores, so it is the rate at which the busiest node would fill a core of its own.
func (c cell) capacity() float64 {
	if c.quota > 0 {
		return c.rate / c.quota
	}
	return 1 / c.busiest
}

// runCapacity prints each cell as it is measured, so that a failure loses no earlier result.
func runCapacity(ctx context.Context, p plan) (err error) {
	if slices.Contains(p.workloads, "bullmq") {
		if err := findBullMQ(p.apps); err != nil {
			return err
		}
	}
	cells, err := measureRuns(ctx, p)
	fmt.Print(ratioTable("capacity", p, cells, cell.capacity))
	fmt.Print(ratioTable("rate on this machine", p, cells, func(c cell) float64 { return c.rate }))
	if err != nil || p.plot == "" {
		return err
	}
	return os.WriteFile(p.plot, []byte(chart(p, cells)), 0o644)
}

// measureRuns gives each number of hosts, in each run, a new cluster of three hosts as its base.
func measureRuns(ctx context.Context, p plan) (cells []cell, err error) {
	for run, hosts := range slices.Repeat(p.hosts, p.runs) {
		if hosts == baseHosts && len(p.hosts) > 1 {
			continue
		}
		err = withBase(hosts, p, func(clusters ...*harness.Cluster) error {
			measured, err := measureClusters(ctx, clusters, p)
			for _, c := range measured {
				c.run = run
				cells = append(cells, c)
			}
			return err
		})
		if err != nil {
			return cells, fmt.Errorf("%d hosts: %w", hosts, err)
		}
	}
	return cells, nil
}

// withBase is withCluster, and puts the base first if the plan has one.
func withBase(hosts int, p plan, use func(...*harness.Cluster) error) error {
	return withCluster(hosts, p, func(c *harness.Cluster) error {
		if p.hosts[0] != baseHosts || hosts == baseHosts && p.baseBin == "" {
			return use(c)
		}
		p.bin = cmp.Or(p.baseBin, p.bin)
		return withCluster(baseHosts, p, func(base *harness.Cluster) error { return use(base, c) })
	})
}

func startAtRest(ctx context.Context, c *harness.Cluster, p plan) error {
	if err := c.Start(); err != nil {
		return err
	}
	led, err := awaitRest(ctx, c, p.settle)
	if err != nil {
		return err
	}
	most, err := mostAtOneMaster(c, sentinelSample)
	if err == nil {
		fmt.Printf("\n%d hosts lead %v groups. Of %d Sentinel clients, one node gets %d.\n", len(led), led, sentinelSample, most)
	}
	return err
}

func measureClusters(ctx context.Context, clusters []*harness.Cluster, p plan) (cells []cell, err error) {
	for _, c := range clusters {
		if err := startAtRest(ctx, c, p); err != nil {
			return nil, err
		}
	}
	fmt.Print("\n", cellHeader())
	for _, name := range p.workloads {
		for _, c := range clusters {
			if err := workloadOf(name).prepare(c); err != nil {
				return cells, err
			}
		}
		for _, kind := range p.kinds {
			measured, err := measureInTurns(ctx, clusters, p, workloadOf(name), kind)
			if err != nil {
				return cells, fmt.Errorf("%s from %s clients: %w", name, kind, err)
			}
			for _, c := range measured {
				fmt.Print(cellRow(c))
			}
			cells = append(cells, measured...)
		}
	}
	return cells, nil
}

// measureInTurns alternates between the clusters, so that a change in the machine's speed meets them alike.
func measureInTurns(ctx context.Context, clusters []*harness.Cluster, p plan, w workload, kind string) (cells []cell, err error) {
	for _, c := range clusters {
		if kind == sentinel && len(c.Nodes) == baseHosts {
			if err := letSpread(ctx, c, p, w); err != nil {
				return nil, errors.Join(err, allRunning(c))
			}
		}
	}
	turns := make([][]cell, len(clusters))
	for range p.turns {
		for i, c := range clusters {
			turn, err := measureCell(ctx, c, p, w, kind)
			if err != nil {
				return nil, errors.Join(err, allRunning(c))
			}
			turns[i] = append(turns[i], turn)
		}
		p.learn = 0
	}
	for _, ofCluster := range turns {
		cells = append(cells, meanOf(ofCluster))
	}
	return cells, nil
}

// letSpread runs an unmeasured turn, since clients ask Sentinel for their masters only before a turn.
func letSpread(ctx context.Context, c *harness.Cluster, p plan, w workload) error {
	p.warmup = spreadTime
	p.duration = time.Second
	if _, err := measureCell(ctx, c, p, w, sentinel); err != nil {
		return err
	}
	most, err := mostAtOneMaster(c, sentinelSample)
	if err == nil {
		fmt.Fprintf(os.Stderr, "scale: under %s, one node gets %d of %d Sentinel clients\n", w.name, most, sentinelSample)
	}
	return err
}

func meanOf(turns []cell) cell {
	first := turns[0]
	mean := cell{hosts: first.hosts, workload: first.workload, kind: first.kind, quota: first.quota, counts: make([]float64, len(counts))}
	n := float64(len(turns))
	for _, turn := range turns {
		mean.rate += turn.rate / n
		mean.busiest += turn.busiest / n
		mean.total += turn.total / n
		mean.starved += turn.starved / n
		mean.failed += turn.failed
		for i, count := range turn.counts {
			mean.counts[i] += count / n
		}
	}
	return mean
}

func measureCell(ctx context.Context, c *harness.Cluster, p plan, w workload, kind string) (cell, error) {
	m := cell{hosts: len(c.Nodes), workload: w.name, kind: kind}
	if w.throttled {
		m.quota = p.quota
	}
	if w.colocates && m.hosts > replicas && kind == p.kinds[0] {
		p.warmup = max(p.warmup, p.learn)
	}
	clients, err := routes(ctx, c, kind, w.clientCount(p, c))
	if err != nil {
		return m, err
	}
	t := newTraffic(ctx, p, kind, unlimited)
	defer t.stop()
	if err := w.start(t, clients); err != nil {
		return m, err
	}
	err = withQuota(c, m.quota, func() error { return m.observe(ctx, c, t) })
	m.failed = t.failed.Load()
	return m, err
}

// observe reads the metrics outside the timed part, since serving them costs the nodes CPU.
func (m *cell) observe(ctx context.Context, c *harness.Cluster, t *traffic) error {
	recovery := min(t.warmup/2, time.Second) // The first reading holds the clients up.
	if !wake.Sleep(ctx, t.warmup-recovery) {
		return ctx.Err()
	}
	before, err := readCounters(ctx, c, t)
	if err != nil {
		return err
	}
	if !wake.Sleep(ctx, recovery) {
		return ctx.Err()
	}
	if err := m.timeOperations(ctx, c, t); err != nil {
		return err
	}
	after, err := readCounters(ctx, c, t)
	if err != nil {
		return err
	}
	m.counts = after.perOperation(before)
	return nil
}

func (m *cell) timeOperations(ctx context.Context, c *harness.Cluster, t *traffic) error {
	var before []float64
	for _, n := range c.Nodes {
		before = append(before, harness.CPUSeconds(n.Pid()))
	}
	waited := waitedForCore()
	start := time.Now()
	first := t.done.Load()
	if !wake.Sleep(ctx, t.duration) {
		return ctx.Err()
	}
	operations := float64(t.done.Load() - first)
	if operations == 0 {
		return errors.New("no operation succeeded")
	}
	m.starved = float64(waitedForCore()-waited) / float64(time.Since(start))
	m.rate = operations / time.Since(start).Seconds()
	for i, n := range c.Nodes {
		cpu := (harness.CPUSeconds(n.Pid()) - before[i]) / operations
		m.busiest = max(m.busiest, cpu)
		m.total += cpu
	}
	return nil
}
