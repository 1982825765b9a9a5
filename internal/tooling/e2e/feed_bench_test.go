//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

// BenchmarkFeedCost reports the CPU of three nodes for a SET with a feed, relative to one without.
// 50 connections write random ones of 10,000 keys. Run it with -benchtime 1x.
func BenchmarkFeedCost(b *testing.B) {
	c := startShape(b, 256, 3, 1, harness.Three(1)...)
	n := c.Nodes[0]
	set := func() [][]string { return [][]string{{"SET", fmt.Sprint("user:", rand.IntN(10_000)), "value"}} }
	measureRequests(b, c, 16, false, set) // creates the keys
	for _, load := range []struct {
		name, pattern string
		depth         int
	}{{"matching", "user:*", 1}, {"pipelined", "user:*", 16}, {"unmatched", "other:*", 1}} {
		b.Run(load.name, func(b *testing.B) {
			var plain, fed, lag float64
			const rounds = 4
			for range rounds {
				plain += measureRequests(b, c, load.depth, false, set).cpu
				wantFeed(b, n, 0, "records", "create changes --match "+load.pattern)
				fed += measureRequests(b, c, load.depth, false, set).cpu
				lag = max(lag, feedsAt(b, n)[0].LagSeconds)  // So much of the feed's work is not counted.
				wantFeed(b, n, 0, "dropped", "drop changes") // The stream stays, since deleting it would burden the next round.
			}
			b.ReportMetric(plain/rounds*1e6, "µs-plain")
			b.ReportMetric(fed/plain, "feed/plain")
			b.ReportMetric(lag, "lag-s")
		})
	}
}

// BenchmarkFeedLatency reports the time from sending a SET until a blocked XREAD has its entry, with
// two groups. In the busy case, 50 other connections write matching keys. Run it with -benchtime 1x.
func BenchmarkFeedLatency(b *testing.B) {
	c := startShape(b, 256, 3, 2, harness.Three(1, 2)...)
	wantFeed(b, c.Nodes[0], 0, "records", "create changes --match user:*")
	set := func() [][]string { return [][]string{{"SET", fmt.Sprint("user:", rand.IntN(10_000)), "value"}} }
	for _, busy := range []bool{false, true} {
		b.Run(fmt.Sprint("busy=", busy), func(b *testing.B) {
			var delays []time.Duration
			var probing sync.WaitGroup
			ctx, stop := context.WithTimeout(b.Context(), 12*time.Second)
			defer stop()
			writer, reader := dial(b, c.Nodes[0]), dial(b, c.Nodes[1])
			probing.Go(func() { delays = probeFeed(ctx, b, writer, reader) })
			for busy && ctx.Err() == nil {
				measureRequests(b, c, 1, false, set)
			}
			probing.Wait()
			if len(delays) == 0 {
				b.Fatal("no entry arrived")
			}
			slices.Sort(delays)
			b.ReportMetric(float64(len(delays)), "samples")
			b.ReportMetric(delays[len(delays)/2].Seconds()*1000, "p50-ms")
			b.ReportMetric(delays[len(delays)*99/100].Seconds()*1000, "p99-ms")
		})
	}
}

// probeFeed sets a key every 5 ms until ctx ends, without waiting for the last. Each name has the time of its sending.
func probeFeed(ctx context.Context, b *testing.B, writer, reader *redis.Client) (delays []time.Duration) {
	start := time.Now()
	last := reader.XRevRangeN(ctx, "changes", "+", "-", 1).Val()[0].ID
	var writes sync.WaitGroup
	defer writes.Wait()
	writes.Go(func() {
		for pace := time.Tick(5 * time.Millisecond); ctx.Err() == nil; <-pace {
			writes.Go(func() { writer.Set(b.Context(), fmt.Sprint("user:probe:", int64(time.Since(start))), "", 0) })
		}
	})
	for ctx.Err() == nil {
		streams, err := reader.XRead(b.Context(), &redis.XReadArgs{Streams: []string{"changes", last}, Block: time.Second}).Result()
		if err != nil {
			if ctx.Err() == nil {
				b.Error(err)
			}
			continue
		}
		arrived := time.Since(start)
		for _, entry := range streams[0].Messages {
			last = entry.ID
			var sent time.Duration
			if _, err := fmt.Sscanf(fmt.Sprint(entry.Values["key"]), "user:probe:%d", &sent); err == nil && sent < arrived {
				delays = append(delays, arrived-sent)
			}
		}
	}
	return delays
}
