package main

import (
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

// cell is the measurement of a workload from one kind of clients on one number of hosts.
type cell struct {
	run, hosts     int
	workload, kind string

	quota          float64 // cores of a node; 0 means none
	rate           float64 // operations a second
	busiest, total float64 // CPU seconds for an operation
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
	var cells []cell
	for run := 0; run < p.runs && err == nil; run++ {
		var measured []cell
		measured, err = measureRun(ctx, p)
		for _, c := range measured {
			c.run = run
			cells = append(cells, c)
		}
	}
	fmt.Print(ratioTable("capacity", p, cells, cell.capacity))
	fmt.Print(ratioTable("rate on this machine", p, cells, func(c cell) float64 { return c.rate }))
	if err != nil || p.plot == "" {
		return err
	}
	return os.WriteFile(p.plot, []byte(chart(p, cells)), 0o644)
}

// measureRun measures each cell once, on new clusters.
func measureRun(ctx context.Context, p plan) (cells []cell, err error) {
	for _, hosts := range p.hosts {
		err = withCluster(hosts, p, func(c *harness.Cluster) error {
			measured, err := measureCluster(ctx, c, p)
			cells = append(cells, measured...)
			return err
		})
		if err != nil {
			return cells, fmt.Errorf("%d hosts: %w", hosts, err)
		}
	}
	return cells, nil
}

func measureCluster(ctx context.Context, c *harness.Cluster, p plan) (cells []cell, err error) {
	if err := c.Start(); err != nil {
		return nil, err
	}
	led, err := awaitRest(ctx, c, p.settle)
	if err != nil {
		return nil, err
	}
	most, err := mostAtOneMaster(c, sentinelSample)
	if err != nil {
		return nil, err
	}
	fmt.Printf("\n%d hosts lead %v groups. Of %d Sentinel clients, one node gets %d.\n\n", len(led), led, sentinelSample, most)
	fmt.Print(cellHeader())
	for _, name := range p.workloads {
		if err := workloadOf(name).prepare(c); err != nil {
			return cells, err
		}
		for _, kind := range p.kinds {
			measured, err := measureCell(ctx, c, p, workloadOf(name), kind)
			if err != nil {
				return cells, fmt.Errorf("%s from %s clients: %w", name, kind, errors.Join(err, allRunning(c)))
			}
			fmt.Print(cellRow(measured))
			cells = append(cells, measured)
		}
	}
	return cells, nil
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
	if !wake.Sleep(ctx, t.warmup) {
		return ctx.Err()
	}
	before, err := readCounters(ctx, c, t)
	if err != nil {
		return err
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
	start := time.Now()
	first := t.done.Load()
	if !wake.Sleep(ctx, t.duration) {
		return ctx.Err()
	}
	operations := float64(t.done.Load() - first)
	if operations == 0 {
		return errors.New("no operation succeeded")
	}
	m.rate = operations / time.Since(start).Seconds()
	for i, n := range c.Nodes {
		cpu := (harness.CPUSeconds(n.Pid()) - before[i]) / operations
		m.busiest = max(m.busiest, cpu)
		m.total += cpu
	}
	return nil
}
