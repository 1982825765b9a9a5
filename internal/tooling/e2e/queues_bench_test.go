//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

var (
	queueWorkers = flag.Int("queues.workers", 500, "BenchmarkQueues: blocked clients")
	queueCount   = flag.Int("queues.count", 30, "BenchmarkQueues: lists that each worker waits for")
	queueRate    = flag.Int("queues.rate", 200, "BenchmarkQueues: jobs a second")
	queueTime    = flag.Duration("queues.time", 4*time.Second, "BenchmarkQueues: how long jobs arrive")
	queueAcked   = flag.Int("queues.acked", 100_000, "BenchmarkQueues: entries behind the old pending one")
)

// BenchmarkQueues runs job queues with many workers beside a Redis that syncs every write.
// Run it with -benchtime 1x. SHARDKV_REDIS_SERVER names the program, if PATH lacks it.
func BenchmarkQueues(b *testing.B) {
	redis := []string{startSyncingRedis(b)}
	for _, groups := range [][]int{{1}, {1, 2, 3}} {
		b.Run(fmt.Sprint("groups=", len(groups)), func(b *testing.B) {
			c := newCluster(b, harness.Settings{Shards: 256, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Three(groups...)...)
			must(b, c.Start())
			awaitNoProblems(b, c)
			nodes := []string{c.Nodes[0].Client, c.Nodes[1].Client, c.Nodes[2].Client}
			for _, row := range []struct {
				name string
				run  func(b *testing.B, addrs []string) time.Duration
			}{{"IdleConsumers", idleConsumers}, {"ManyQueues", manyQueues}, {"WaitingConsumers", waitingConsumers}, {"OldPendingEntry", oldPendingEntry}} {
				b.Run(row.name, func(b *testing.B) {
					dialLines(b, redis[0]).do("FLUSHALL")
					theirs := row.run(b, redis)
					before, err := c.LogEntries(b.Context())
					must(b, err)
					ours := row.run(b, nodes)
					after, err := c.LogEntries(b.Context())
					must(b, err)
					b.ReportMetric(0, "ns/op")
					b.ReportMetric(ours.Seconds()*1000, "ms")
					b.ReportMetric(theirs.Seconds()*1000, "redis-ms")
					b.ReportMetric(float64(ours)/float64(theirs), "x-redis")
					b.ReportMetric(float64(after-before), "log-entries")
				})
			}
		})
	}
}

func startSyncingRedis(b *testing.B) (addr string) {
	addrs, err := harness.FreeAddrs("127.0.0.1", 1)
	must(b, err)
	host, port, err := net.SplitHostPort(addrs[0])
	must(b, err)
	server := exec.CommandContext(b.Context(), cmp.Or(os.Getenv("SHARDKV_REDIS_SERVER"), "redis-server"),
		"--bind", host, "--port", port, "--dir", b.TempDir(), "--save", "", "--appendonly", "yes", "--appendfsync", "always")
	must(b, server.Start())
	b.Cleanup(func() { server.Wait() })
	awaitBlocked(b, addrs, 0)
	return addrs[0]
}

// awaitBlocked waits until some servers have at least so many blocked clients together.
func awaitBlocked(b *testing.B, addrs []string, want int) {
	must(b, harness.Await(time.Minute, func(context.Context) error {
		total := 0
		for _, addr := range addrs {
			info, _, err := dialLines(b, addr).Do("INFO", "clients")
			if err != nil {
				return err
			}
			_, rest, _ := strings.Cut(fmt.Sprint(info), "blocked_clients:")
			n, _ := strconv.Atoi(strings.Fields(rest)[0])
			total += n
		}
		if total < want {
			return fmt.Errorf("%d of %d clients are blocked", total, want)
		}
		return nil
	}))
}

// startWorkers runs work on n connections, which are spread over some servers.
func startWorkers(b *testing.B, addrs []string, n int, work func(c lineClient, i int)) (wait func()) {
	var workers sync.WaitGroup
	for i := range n {
		c := dialLines(b, addrs[i%len(addrs)])
		workers.Go(func() { work(c, i) })
	}
	return workers.Wait
}

// manyQueues returns the median time from when a job is due to be pushed until a worker has it.
func manyQueues(b *testing.B, addrs []string) time.Duration {
	const pushers = 20
	var keys []string
	for q := range *queueCount {
		keys = append(keys, fmt.Sprint("queue:", q))
	}
	jobs := int(queueTime.Seconds() * float64(*queueRate))
	waits := make(chan time.Duration, jobs)
	ctx, cancel := context.WithTimeout(b.Context(), *queueTime+time.Minute)
	defer cancel()
	workers := startWorkers(b, addrs, *queueWorkers, func(c lineClient, _ int) {
		for len(waits) < jobs && ctx.Err() == nil && !b.Failed() {
			if popped, _ := c.do("BRPOP %s 2", strings.Join(keys, " ")).([]any); len(popped) == 2 {
				due, _ := strconv.ParseInt(popped[1].(string), 10, 64)
				waits <- time.Since(time.Unix(0, due))
			}
		}
	})
	awaitBlocked(b, addrs, *queueWorkers*9/10)
	start := time.Now()
	startWorkers(b, addrs, pushers, func(c lineClient, i int) {
		for job := i; job < jobs; job += pushers {
			due := start.Add(time.Duration(job) * time.Second / time.Duration(*queueRate))
			<-time.After(time.Until(due))
			c.do("LPUSH %s %d", keys[rand.IntN(len(keys))], due.UnixNano())
		}
	})()
	workers()
	if len(waits) < jobs {
		b.Fatalf("%d of %d jobs were taken", len(waits), jobs)
	}
	return medianOf(jobs, func() time.Duration { return <-waits })
}

func medianOf(n int, next func() time.Duration) time.Duration {
	all := make([]time.Duration, n)
	for i := range all {
		all[i] = next()
	}
	slices.Sort(all)
	return all[n/2]
}

// addEntries adds n entries to a stream in one pipeline, and returns their IDs.
func addEntries(c lineClient, key string, n int) (ids []string) {
	for _, result := range c.Pipeline(slices.Repeat([][]string{{"XADD", key, "*", "f", "v"}}, n)...) {
		must(c.t, result.Err)
		ids = append(ids, result.Reply.(string))
	}
	return ids
}

// waitingConsumers returns how long it takes to give each waiting consumer an entry.
func waitingConsumers(b *testing.B, addrs []string) time.Duration {
	client := dialLines(b, addrs[0])
	client.do("XGROUP CREATE burst g $ MKSTREAM")
	consumers := startWorkers(b, addrs, *queueWorkers, func(c lineClient, i int) {
		c.do("XREADGROUP GROUP g c%d COUNT 1 BLOCK 0 STREAMS burst >", i)
	})
	awaitBlocked(b, addrs, *queueWorkers)
	start := time.Now()
	addEntries(client, "burst", *queueWorkers)
	consumers()
	return time.Since(start)
}

// idleConsumers returns the time of 20 empty reads by each of 20 consumers. Only the first of each is logged.
func idleConsumers(b *testing.B, addrs []string) time.Duration {
	dialLines(b, addrs[0]).do("XGROUP CREATE idle g $ MKSTREAM")
	start := time.Now()
	startWorkers(b, addrs, 20, func(c lineClient, i int) {
		for range 20 {
			c.do("XREADGROUP GROUP g c%d BLOCK %d STREAMS idle >", i, 50+i)
		}
	})()
	return time.Since(start)
}

// oldPendingEntry returns the median time of XPENDING, in both forms, and XAUTOCLAIM together, when
// many acknowledged entries lie between two pending ones.
func oldPendingEntry(b *testing.B, addrs []string) time.Duration {
	c := dialLines(b, addrs[0])
	deliver := func(n int) []string {
		ids := addEntries(c, "old", n)
		c.do("XREADGROUP GROUP g c STREAMS old >")
		return ids
	}
	c.do("XGROUP CREATE old g $ MKSTREAM")
	deliver(1)
	for range *queueAcked / 1000 {
		c.do("XACK old g %s", strings.Join(deliver(1000), " "))
	}
	deliver(1)
	return medianOf(101, func() time.Duration {
		start := time.Now()
		c.do("XPENDING old g")
		c.do("XPENDING old g - + 10")
		c.do("XAUTOCLAIM old g c 3600000 0")
		return time.Since(start)
	})
}
