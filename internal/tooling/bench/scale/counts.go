package main

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/tooling/harness"
)

const (
	entriesSeries     = "shardkv_raft_commit_seconds_count"
	peerCallsSeries   = "shardkv_peer_calls_total"
	allocationsSeries = "go_memstats_mallocs_total"
)

// metricsTries allows for a node that is so overloaded under its quota that its metrics time out.
const metricsTries = 10

func attemptsSeries(result string) string {
	return fmt.Sprintf("shardkv_transaction_attempts_total{result=%q}", result)
}

// The calls that read at another node: transport's KindRead, KindReadReplica and KindQuery.
var remoteReads = []string{
	`shardkv_peer_calls_total{kind="29"}`,
	`shardkv_peer_calls_total{kind="26"}`,
	`shardkv_peer_calls_total{kind="100"}`,
}

// counts are sums of metrics over all nodes. They vary far less than times do.
var counts = []struct {
	title  string
	series []string
}{
	{"entries", []string{entriesSeries}},
	{"syncs", []string{"shardkv_raft_store_seconds_count"}},
	{"remote reads", remoteReads},
	{"peer calls", []string{peerCallsSeries}},
	{"conflicts", []string{attemptsSeries("conflict")}},
	{"busy", []string{attemptsSeries("busy")}},
	{"allocations", []string{allocationsSeries}},
}

// counters holds the counts and the finished operations at one moment.
type counters struct {
	operations float64
	sums       []float64
}

func readCounters(ctx context.Context, c *harness.Cluster, t *traffic) (counters, error) {
	first := t.done.Load()
	metrics := make([]map[string]float64, len(c.Nodes))
	var reads errgroup.Group
	for i, n := range c.Nodes {
		reads.Go(func() (err error) {
			for range metricsTries {
				metrics[i], err = n.Metrics(ctx)
				if err == nil {
					break
				}
			}
			return err
		})
	}
	err := reads.Wait()
	// The load goes on while the nodes answer, so the middle is the best estimate.
	now := counters{float64(first+t.done.Load()) / 2, make([]float64, len(counts))}
	for i, count := range counts {
		for _, series := range count.series {
			for _, ofNode := range metrics {
				now.sums[i] += ofNode[series]
			}
		}
	}
	return now, err
}

func (c counters) perOperation(before counters) (each []float64) {
	for i, sum := range c.sums {
		each = append(each, (sum-before.sums[i])/(c.operations-before.operations))
	}
	return each
}
