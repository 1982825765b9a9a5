package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

// settle is the unmeasured time after the load starts and after it stops.
const settle = 3 * time.Second

// result holds the figures of one cluster size.
type result struct {
	nodes, configs int
	formSeconds    float64

	rate, failed float64 // operations per second and group; failures in all
	cpu, bytes   summary // µs and bytes of a node, per operation of its group

	idleCPU, idleBytes, connections summary // % of a core, bytes per second, count
}

// summary describes one figure over the nodes.
type summary struct{ mean, most float64 }

func summarize(values []float64, factor float64) summary {
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return summary{factor * sum / float64(len(values)), factor * slices.Max(values)}
}

func measure(ctx context.Context, c *harness.Cluster, o costOptions) (result, error) {
	start := time.Now()
	cfg, err := form(ctx, c)
	if err != nil {
		return result{}, err
	}
	r := result{nodes: len(c.Nodes), configs: cfg.Num, formSeconds: time.Since(start).Seconds()}
	if err := r.measureLoad(ctx, c, cfg, o); err != nil {
		return r, err
	}
	err = r.measureIdle(ctx, c, o.idle)
	return r, err
}

func (r *result) measureLoad(ctx context.Context, c *harness.Cluster, cfg config, o costOptions) error {
	l, err := startLoad(ctx, c.Nodes[0].Client, cfg, o.rate)
	if err != nil {
		return err
	}
	defer l.stop()
	before, err := sampleAfter(ctx, c, settle)
	if err != nil {
		return err
	}
	l.done.Store(0)
	after, err := sampleAfter(ctx, c, o.load)
	if err != nil {
		return err
	}
	r.rate = float64(l.done.Load()) / after.at.Sub(before.at).Seconds() / float64(len(cfg.Groups))
	if r.rate == 0 {
		return errors.New("no operation succeeded")
	}
	cpu, bytes := after.since(before)
	r.cpu, r.bytes, r.failed = summarize(cpu, 1e6/r.rate), summarize(bytes, 1/r.rate), float64(l.failed.Load())
	return nil
}

func (r *result) measureIdle(ctx context.Context, c *harness.Cluster, d time.Duration) error {
	before, err := sampleAfter(ctx, c, settle)
	if err != nil {
		return err
	}
	after, err := sampleAfter(ctx, c, d)
	if err != nil {
		return err
	}
	cpu, bytes := after.since(before)
	r.idleCPU, r.idleBytes, r.connections = summarize(cpu, 100), summarize(bytes, 1), summarize(after.peerConnections(c), 1)
	return nil
}

func sampleAfter(ctx context.Context, c *harness.Cluster, d time.Duration) (sample, error) {
	if !wake.Sleep(ctx, d) {
		return sample{}, ctx.Err()
	}
	return takeSample(c)
}
