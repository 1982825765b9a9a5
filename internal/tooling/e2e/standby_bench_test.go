//go:build e2e && linux

package e2e

import (
	"context"
	cryptorand "crypto/rand"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/backup/archive"
	"shardkv/internal/tooling/harness"
)

var (
	standbyNodes  = flag.Int("standby-nodes", 1, "nodes of each site in the benchmarks of a standby, 1 or 3")
	standbyWrites = flag.Int("standby-writes", 1000, "SETs a second in BenchmarkStandby")
	standbyPoints = flag.String("standby-points", "", "a folder for the restore points in them, best on another disk")
)

const (
	loadBound     = time.Hour
	steadyWriters = 20
)

// benchSite is a cluster with its `backup follow`.
type benchSite struct {
	*harness.Cluster
	follower *harness.Process
}

func startBenchSite(b *testing.B) *benchSite {
	return &benchSite{Cluster: startShape(b, 64, *standbyNodes, 3, harness.Three(1, 2, 3)[:*standbyNodes]...)}
}

func benchDestination(b *testing.B) string {
	dir, err := os.MkdirTemp(*standbyPoints, "points")
	must(b, err)
	b.Cleanup(func() { must(b, os.RemoveAll(dir)) })
	return dir
}

func (s *benchSite) follow(b *testing.B, dir string, keep time.Duration) {
	s.follower = runFollowerOf(b, thisRelease, s.Nodes[0].HTTP, dir, "--every", "5s", "--keep", keep.String())
}

func (s *benchSite) cpuSeconds() float64 {
	seconds := harness.CPUSeconds(s.follower.Pid())
	for _, n := range s.Nodes {
		seconds += harness.CPUSeconds(n.Pid())
	}
	return seconds
}

// pointTime returns zero unless the site is a standby with a whole point.
func (s *benchSite) pointTime(ctx context.Context) (point time.Time) {
	if status, err := s.Nodes[0].Status(ctx); err == nil && status.Standby != nil {
		point, _ = time.Parse(time.RFC3339, status.Standby.Point)
	}
	return point
}

// awaitCurrent waits until a standby has a point that was taken after the call, and is less than two intervals old.
func (s *benchSite) awaitCurrent(b *testing.B) {
	since := time.Now()
	sampleUntil(b, func() bool {
		point := s.pointTime(b.Context())
		return point.After(since) && time.Since(point) < 10*time.Second
	})
}

// sampleUntil looks so seldom that it adds little to the nodes' CPU time.
func sampleUntil(b *testing.B, done func() bool) {
	deadline := time.Now().Add(loadBound)
	for tick := time.Tick(250 * time.Millisecond); !done(); <-tick {
		if time.Now().After(deadline) {
			b.Fatalf("not within %v", loadBound)
		}
	}
}

// reportSeconds reports how long a step takes.
func reportSeconds(b *testing.B, unit string, step func()) {
	start := time.Now()
	step()
	b.ReportMetric(time.Since(start).Seconds(), unit)
	fmt.Fprintf(b.Output(), "%s: %.1f\n", unit, time.Since(start).Seconds())
}

// BenchmarkStandby measures a standby of random values under steady writes, with a point every 5 s.
// Run it with -benchtime 1x. It needs about 2 + 2 × -standby-nodes times -backup-mb of disk.
func BenchmarkStandby(b *testing.B) {
	for b.Loop() {
		primary := startBenchSite(b)
		standby := startBenchSite(b)
		dir := benchDestination(b)
		keys := *backupMB * 1e6 / *backupValue
		wantStandby(b, standby.Nodes[0], 0, "is a standby", "demote")
		reportSeconds(b, "fill-s", func() { fillRandom(b, primary.Cluster, keys) })
		written, stopWrites := writeSteadily(b, primary.Cluster, keys)
		begun := time.Now()
		primary.follow(b, dir, 24*time.Hour)
		standby.follow(b, dir, 24*time.Hour)
		reportSeconds(b, "first-load-s", func() { standby.awaitCurrent(b) })

		start := time.Now()
		writes := written.Load()
		primaryCPU := primary.cpuSeconds()
		standbyCPU := standby.cpuSeconds()
		reportRisk(b, standby, dir, "steady", func([]archive.Point) bool { return time.Since(start) > 40*time.Second })
		primaryCPU = primary.cpuSeconds() - primaryCPU
		standbyCPU = standby.cpuSeconds() - standbyCPU
		b.ReportMetric(standbyCPU/primaryCPU, "standby-cpu/primary-cpu")
		b.ReportMetric(primaryCPU/time.Since(start).Seconds(), "primary-cores")
		b.ReportMetric(float64(written.Load()-writes)/time.Since(start).Seconds(), "writes/s")

		// A chain ends after half of --keep, so this follower copies a full point at once.
		_, err := primary.follower.End(syscall.SIGTERM)
		must(b, err)
		start = time.Now()
		primary.follow(b, dir, time.Since(begun)*3/2)
		reportSeconds(b, "full-point-s", func() {
			reportRisk(b, standby, dir, "full", func(points []archive.Point) bool {
				return slices.ContainsFunc(points, func(p archive.Point) bool { return p.Full && p.Time.After(start) })
			})
		})

		reportSeconds(b, "switchover-s", func() {
			wantStandby(b, primary.Nodes[0], 0, "is a standby at", "demote")
			wantStandby(b, standby.Nodes[0], 0, "with all writes", "promote", dir)
		})
		stopWrites()
		primary, standby = standby, primary
		_, stopWrites = writeSteadily(b, primary.Cluster, keys)
		standby.awaitCurrent(b)
		_, err = primary.follower.End(syscall.SIGKILL)
		must(b, err)
		must(b, primary.Close())
		reportSeconds(b, "forced-promotion-s", func() { wantStandby(b, standby.Nodes[0], 0, "are lost", "promote", dir, "--force") })
		stopWrites()
		must(b, standby.Close())
	}
}

// reportRisk reports the greatest ages of the newest listed point, which a promotion would reach, and of the standby's.
func reportRisk(b *testing.B, standby *benchSite, dir, phase string, done func([]archive.Point) bool) {
	var risk, lag time.Duration
	sampleUntil(b, func() bool {
		points := listedPoints(b, dir)
		if len(points) == 0 { // Pruning has disturbed the listing.
			return false
		}
		risk = max(risk, time.Since(points[len(points)-1].Time))
		lag = max(lag, time.Since(standby.pointTime(b.Context())))
		return done(points)
	})
	b.ReportMetric(risk.Seconds(), phase+"-at-risk-s")
	b.ReportMetric(lag.Seconds(), phase+"-lag-s")
}

// writeSteadily overwrites random keys without pipelines, and counts the acknowledged writes.
func writeSteadily(b *testing.B, c *harness.Cluster, keys int) (written *atomic.Int64, stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	written = new(atomic.Int64)
	var writers sync.WaitGroup
	for i := range steadyWriters {
		writers.Go(func() {
			conn := &harness.Client{Addr: c.Nodes[i%len(c.Nodes)].Client}
			defer conn.Close()
			value := make([]byte, *backupValue)
			interval := time.Second * steadyWriters / time.Duration(*standbyWrites)
			<-time.After(rand.N(interval))
			for tick := time.Tick(interval); ctx.Err() == nil; <-tick {
				cryptorand.Read(value)
				if _, _, err := conn.Do("SET", fmt.Sprint("key:", rand.IntN(keys)), string(value)); err == nil {
					written.Add(1)
				}
			}
		})
	}
	b.Cleanup(writers.Wait)
	return written, func() {
		cancel()
		writers.Wait()
	}
}

// BenchmarkStandbyLargeKey loads a standby with one queue, patches it and switches over.
// It reports the peaks of anonymous memory. Run it with -benchtime 1x.
func BenchmarkStandbyLargeKey(b *testing.B) {
	for _, kind := range []string{"list", "zset"} {
		b.Run(kind, func(b *testing.B) {
			for b.Loop() {
				primary := startBenchSite(b)
				standby := startBenchSite(b)
				dir := benchDestination(b)
				wantStandby(b, standby.Nodes[0], 0, "is a standby", "demote")
				q := fillJobQueue(b, primary.Nodes[0], kind, *backupMB*1e6, *backupValue)
				primary.follow(b, dir, time.Hour)
				standby.follow(b, dir, time.Hour)
				peaks := watchMemory(b, primary.follower, primary.Nodes[0].Process, standby.follower, standby.Nodes[0].Process)
				reportSeconds(b, "first-load-s", func() { standby.awaitCurrent(b) })
				for range 20 {
					must(b, q.add(500))
				}
				reportSeconds(b, "switchover-s", func() {
					wantStandby(b, primary.Nodes[0], 0, "is a standby at", "demote")
					wantStandby(b, standby.Nodes[0], 0, "with all writes", "promote", dir)
				})
				for i, mib := range peaks() {
					b.ReportMetric(float64(mib), []string{"primary-follow", "primary-node", "standby-follow", "standby-node"}[i]+"-MiB")
				}
				length := map[string]string{"list": "LLEN jobs", "zset": "ZCARD jobs"}[kind]
				if got := repliesTo(b, standby.Nodes[0], length)[0]; got != int64(q.length) {
					b.Fatalf("%s: %v, want %d", length, got, q.length)
				}
				must(b, primary.Close())
				must(b, standby.Close())
			}
		})
	}
}
