//go:build apps

package apps

import (
	"testing"
	"time"
)

// BenchmarkJobs compares the jobs a second of three nodes and of one Redis that syncs every
// write. Four producers enqueue one job at a time while four workers run them. An
// iteration is a batch on each server, so that both meet the same noise.
func BenchmarkJobs(b *testing.B) {
	const processes, batch = 4, 1000
	for _, q := range queues {
		b.Run(q.name, func(b *testing.B) {
			redis := startRedis(b, "--appendonly", "yes", "--appendfsync", "always")
			node := startCluster(b).Nodes[0].Client
			onRedis, onCluster := q.deploy(b, processes, redis, redis), q.deploy(b, processes, node, node)
			// The first jobs open connections and load scripts.
			onRedis.timeJobs(b, batch/10)
			onCluster.timeJobs(b, batch/10)
			var redisTime, clusterTime time.Duration
			for b.Loop() {
				redisTime += onRedis.timeJobs(b, batch)
				clusterTime += onCluster.timeJobs(b, batch)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(b.N*batch)/clusterTime.Seconds(), "jobs/s")
			b.ReportMetric(float64(b.N*batch)/redisTime.Seconds(), "redis-jobs/s")
			b.ReportMetric(redisTime.Seconds()/clusterTime.Seconds(), "x-redis")
		})
	}
}

// timeJobs returns how long count jobs take from their submission until all have run.
func (d *deployment) timeJobs(b *testing.B, count int) time.Duration {
	begin := time.Now()
	for range count {
		d.submit(b)
	}
	d.jobs.await(b, "all jobs run", func(n totals) bool { return n.ran == d.submitted })
	return time.Since(begin)
}
