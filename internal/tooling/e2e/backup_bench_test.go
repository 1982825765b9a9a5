//go:build e2e && linux

package e2e

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/tooling/harness"
)

var (
	backupMB    = flag.Int("backup-mb", 200, "MB of values in the benchmarks of backups")
	backupValue = flag.Int("backup-value", 1000, "bytes of each value in them")
)

// BenchmarkBackup saves random values from three nodes while a client writes, and
// restores them into three others. Run it with -benchtime 1x.
func BenchmarkBackup(b *testing.B) {
	for b.Loop() {
		src, dir := startShape(b, 64, 3, 3, harness.Three(1, 2, 3)...), b.TempDir()
		_, empty, err := src.Nodes[0].RSS()
		must(b, err)
		fillRandom(b, src, *backupMB*1e6 / *backupValue)
		_, filled, err := src.Nodes[0].RSS()
		must(b, err)
		b.ReportMetric(float64((filled-empty)>>20), "set-node-growth-MiB") // any writes fill memtables and caches
		b.ReportMetric(slowestWrite(b, src.Nodes[1], func() { <-time.After(2 * time.Second) }), "idle-pause-ms")
		b.ReportMetric(slowestWrite(b, src.Nodes[1], func() { measureBackup(b, src.Nodes[0], "create", dir) }), "pause-ms")
		must(b, src.Close())
		dst := startShape(b, 32, 3, 2, harness.Three(1, 2)...)
		measureBackup(b, dst.Nodes[0], "restore", dir)
		must(b, dst.Close())
	}
}

// BenchmarkWritesAtRisk follows one large queue on three nodes, which turns by 200 jobs a second. It
// reports the greatest age that the newest listed point reaches during 15 increments.
func BenchmarkWritesAtRisk(b *testing.B) {
	for _, kind := range []string{"list", "stream", "zset"} {
		b.Run(kind, func(b *testing.B) {
			n, dir := startShape(b, 64, 3, 3, harness.Three(1, 2, 3)...).Nodes[0], b.TempDir()
			q := fillJobQueue(b, n, kind, *backupMB*1e6, *backupValue)
			start := time.Now()
			runFollower(b, n.HTTP, dir, "1h")
			awaitPoint(b, dir)
			full := time.Since(start)
			awaitPoint(b, dir)
			points := listedPoints(b, dir)
			var risk time.Duration
			for b.Loop() {
				for end, tick := len(points)+15, time.Tick(50*time.Millisecond); len(points) < end; <-tick {
					must(b, q.add(10))
					risk = max(risk, time.Since(points[len(points)-1].Time))
					points = listedPoints(b, dir)
				}
			}
			b.ReportMetric(risk.Seconds(), "at-risk-s")
			b.ReportMetric(full.Seconds(), "full-point-s")
			b.ReportMetric(float64(points[len(points)-1].StoredBytes)/1e6, "increment-MB")
		})
	}
}

// BenchmarkRestoreLargeKey restores one list or sorted set into three nodes. Run it with -benchtime 1x.
func BenchmarkRestoreLargeKey(b *testing.B) {
	for _, kind := range []string{"list", "zset"} {
		b.Run(kind, func(b *testing.B) {
			src, dir := emptyNode(b, 4, 1), b.TempDir()
			fillJobQueue(b, src, kind, *backupMB*1e6, *backupValue)
			wantBackup(b, src, 0, "keys: 1,", "create", dir)
			must(b, src.Kill())
			for b.Loop() {
				dst := startShape(b, 64, 3, 3, harness.Three(1, 2, 3)...)
				measureBackup(b, dst.Nodes[0], "restore", dir)
				must(b, dst.Close())
			}
		})
	}
}

func fillRandom(b *testing.B, c *harness.Cluster, keys int) {
	var fillers errgroup.Group
	fillers.SetLimit(4)
	step := max(1, 1e6/(*backupValue+200))
	for from := 0; from < keys; from += step {
		fillers.Go(func() error {
			conn := &harness.Client{Addr: c.Nodes[from/step%len(c.Nodes)].Client}
			defer conn.Close()
			var cmds [][]string
			for i, value := from, make([]byte, *backupValue); i < min(keys, from+step); i++ {
				rand.Read(value)
				cmds = append(cmds, []string{"SET", fmt.Sprint("key:", i), string(value)})
			}
			return harness.Await(time.Minute, func(context.Context) error {
				for _, r := range conn.Pipeline(cmds...) {
					if r.Err != nil {
						return r.Err
					}
				}
				return nil
			})
		})
	}
	must(b, fillers.Wait())
}

// slowestWrite writes every 2 ms while fn runs, and returns the longest latency in ms.
func slowestWrite(b *testing.B, n *harness.Node, fn func()) float64 {
	ctx, stop := context.WithCancel(b.Context())
	var slowest time.Duration
	var writer errgroup.Group
	writer.Go(func() (err error) {
		conn := &harness.Client{Addr: n.Client}
		defer conn.Close()
		for i, tick := 0, time.Tick(2*time.Millisecond); err == nil && ctx.Err() == nil; i++ {
			<-tick
			start := time.Now()
			_, _, err = conn.Do("SET", fmt.Sprint("probe:", i%100), "v")
			slowest = max(slowest, time.Since(start))
		}
		return err
	})
	fn()
	stop()
	must(b, writer.Wait())
	return 1000 * slowest.Seconds()
}

// measureBackup reports a command's speed and peak memory, and how much the anonymous
// memory of the node at --addr grows.
func measureBackup(b *testing.B, n *harness.Node, verb, dir string) {
	bin, err := harness.Binary()
	must(b, err)
	_, before, err := n.RSS()
	must(b, err)
	cmd := exec.CommandContext(b.Context(), bin, "backup", verb, dir, "--addr", n.HTTP)
	cmd.Stderr = b.Output()
	start, peak, done := time.Now(), before, make(chan error, 1)
	go func() { done <- cmd.Run() }()
	for tick := time.Tick(20 * time.Millisecond); len(done) == 0; <-tick {
		_, now, err := n.RSS()
		must(b, err)
		peak = max(peak, now)
	}
	must(b, <-done)
	b.ReportMetric(float64(*backupMB)/time.Since(start).Seconds(), verb+"-MB/s")
	b.ReportMetric(float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10), verb+"-cli-MiB")
	b.ReportMetric(float64((peak-before)>>20), verb+"-node-growth-MiB")
}
