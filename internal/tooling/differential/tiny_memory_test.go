//go:build redis

package differential

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/tiny/probe"
)

// The live heap of a node may grow by so many bytes.
const (
	heapSlack        = 2 << 20 // for connections between nodes, metrics and lanes
	replicaHeapSlack = 8 << 20 // for each replica's memtables, log cache and change stream
)

// liveHeap returns the bytes of a node's heap after a collection.
func liveHeap(n *harness.Node) (bytes int, err error) {
	const collections = "go_gc_duration_seconds_count"
	before, err := n.Metric(context.Background(), collections)
	if err != nil {
		return 0, err
	}
	if err := n.Signal(probe.CollectSignal); err != nil {
		return 0, err
	}
	err = harness.Await(tinyTimeout, func(ctx context.Context) error {
		metrics, err := n.Metrics(ctx)
		if err == nil && metrics[collections] < before+2 {
			return errors.New("no garbage was collected")
		}
		bytes = int(metrics["go_memstats_heap_alloc_bytes"])
		return err
	})
	return bytes, err
}

func (c tinyCluster) liveHeaps(t *testing.T) map[string]int {
	heaps := map[string]int{}
	for _, n := range c.Nodes {
		bytes, err := liveHeap(n)
		check(t, err)
		heaps[n.Name] = bytes
	}
	return heaps
}

// checkMemory waits until each node's pools are empty and its live heap is near an earlier one.
func (c tinyCluster) checkMemory(t *testing.T, start map[string]int) {
	for _, n := range c.Nodes {
		check(t, harness.Await(tinyTimeout, func(ctx context.Context) error { return poolsEmpty(ctx, n) }))
		replicas := len(n.ReplicaDirs())
		limit := start[n.Name] + heapSlack + replicas*replicaHeapSlack
		check(t, harness.Await(tinyTimeout, func(context.Context) error {
			bytes, err := liveHeap(n)
			if err != nil {
				return err
			}
			growth := fmt.Sprintf("the live heap of %s went from %d to %d KiB", n.Name, start[n.Name]>>10, bytes>>10)
			if bytes > limit {
				return errors.New(growth)
			}
			t.Log(growth)
			return nil
		}))
	}
}

func poolsEmpty(ctx context.Context, n *harness.Node) error {
	metrics, err := n.Metrics(ctx)
	if err != nil {
		return err
	}
	pools := 0
	for series, used := range metrics {
		if !strings.HasPrefix(series, "shardkv_memory_used_bytes{") {
			continue
		}
		if used != 0 {
			return fmt.Errorf("%s has %s %.0f", n.Name, series, used)
		}
		pools++
	}
	if pools == 0 {
		return fmt.Errorf("%s shows no pools", n.Name)
	}
	return nil
}
