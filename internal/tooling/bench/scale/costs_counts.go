package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

// cost names a count of the comparison.
type cost string

const (
	entries      cost = "entries"
	peerCalls    cost = "peer-calls"
	allocations  cost = "allocations"
	bytesWritten cost = "bytes-written"
	diskLeft     cost = "disk-left"
	failures     cost = "failures"
	twoPhase     cost = "two-phase"
	lostAttempts cost = "lost-attempts"
)

var costColumns = []cost{entries, peerCalls, allocations, bytesWritten, diskLeft, failures, twoPhase, lostAttempts}

// costs are sums over all nodes.
type costs map[cost]float64

// readCosts returns the counters of a cluster.
func readCosts(ctx context.Context, c *harness.Cluster, disk *diskMeter) (costs, error) {
	if err := disk.scan(); err != nil {
		return nil, err
	}
	sum := costs{bytesWritten: float64(disk.written), diskLeft: float64(disk.left)}
	for _, n := range c.Nodes {
		metrics, err := n.Metrics(ctx)
		if err != nil {
			return nil, err
		}
		sum[entries] += metrics[entriesSeries]
		sum[peerCalls] += metrics[peerCallsSeries]
		sum[allocations] += metrics[allocationsSeries]
		sum[twoPhase] += metrics[attemptsSeries("two_phase")]
		sum[lostAttempts] += metrics[attemptsSeries("conflict")] + metrics[attemptsSeries("busy")]
	}
	// A count that is always zero would pass every comparison.
	if min(sum[entries], sum[peerCalls], sum[allocations]) == 0 {
		return nil, fmt.Errorf("the nodes lack one of %s, %s and %s", entriesSeries, peerCallsSeries, allocationsSeries)
	}
	return sum, nil
}

// subtract takes a multiple of other costs away.
func (c costs) subtract(other costs, times float64) {
	for name, value := range other {
		c[name] -= value * times
	}
}

func (c costs) divide(by float64) {
	for name := range c {
		c[name] /= by
	}
}

// idleTime is how long the background work of a cluster is measured. Some of it recurs only this often.
const idleTime = 10 * time.Second

// overhead is what a round costs without any operation. It would hide the growth of a cheap
// operation, the more so the slower the machine is.
type overhead struct{ perReading, perSecond costs }

func measureOverhead(ctx context.Context, c *harness.Cluster) (overhead, error) {
	short, shortTime, err := costsDuring(ctx, c, func(*diskMeter) error { return nil })
	if err != nil {
		return overhead{}, err
	}
	long, longTime, err := costsDuring(ctx, c, func(*diskMeter) error {
		wake.Sleep(ctx, shortTime+idleTime)
		return ctx.Err()
	})
	o := overhead{costs{}, costs{}}
	for _, name := range []cost{peerCalls, allocations} {
		o.perSecond[name] = (long[name] - short[name]) / (longTime - shortTime).Seconds()
		o.perReading[name] = short[name] - o.perSecond[name]*shortTime.Seconds()
	}
	return o, err
}

// costsDuring returns what a cluster uses during some work, and the time between the two readings.
func costsDuring(ctx context.Context, c *harness.Cluster, work func(*diskMeter) error) (costs, time.Duration, error) {
	disk := &diskMeter{nodes: c.Nodes}
	before, err := readCosts(ctx, c, disk)
	if err != nil {
		return nil, 0, err
	}
	start := time.Now()
	if err := work(disk); err != nil {
		return nil, 0, err
	}
	used, err := readCosts(ctx, c, disk)
	if err != nil {
		return nil, 0, err
	}
	used.subtract(before, 1)
	return used, time.Since(start), nil
}

// manyCheckpoints is how many bytes a round must write to cause several checkpoints by itself.
const manyCheckpoints = 64 << 20

// typical sums up rounds of so many operations. It takes medians, which leave out a rare event such
// as an election. Bytes need another rule, since a checkpoint writes the rows of many earlier rounds
// at once: they are those of the round that wrote least, or the mean if all rounds had checkpoints.
func typical(rounds []costs, operations int64) costs {
	sortedBy := func(name cost) []costs {
		return slices.SortedFunc(slices.Values(rounds), func(a, b costs) int { return cmp.Compare(a[name], b[name]) })
	}
	result := costs{}
	for _, name := range costColumns {
		result[name] = sortedBy(name)[len(rounds)/2][name]
	}
	counted := sortedBy(bytesWritten)
	if counted[0][bytesWritten]*float64(operations) < manyCheckpoints {
		counted = counted[:1]
	}
	for _, name := range []cost{bytesWritten, diskLeft} {
		result[name] = 0
		for _, r := range counted {
			result[name] += r[name] / float64(len(counted))
		}
	}
	return result
}
