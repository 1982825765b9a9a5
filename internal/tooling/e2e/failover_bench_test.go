//go:build e2e

package e2e

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// BenchmarkFailover reports how long a client of another node waits for its next write after the
// leader's process is killed or frozen. Choose the number of trials with -benchtime, as in 7x.
func BenchmarkFailover(b *testing.B) {
	b.Run("kill", func(b *testing.B) { failover(b, syscall.SIGKILL) })
	b.Run("freeze", func(b *testing.B) { failover(b, syscall.SIGSTOP) })
}

func failover(b *testing.B, signal syscall.Signal) {
	c := three(b, 1)
	var gaps []time.Duration
	for b.Loop() {
		victim := leader(b, c, 1)
		other := c.Nodes[(slices.Index(c.Nodes, victim)+1)%len(c.Nodes)]
		conn := &harness.Client{Addr: other.Client}
		awaitWrite(b, conn)
		start := time.Now()
		must(b, victim.Signal(signal))
		awaitWrite(b, conn)
		awaitWrite(b, conn) // the first may have overtaken the signal
		gaps = append(gaps, time.Since(start))
		conn.Close()
		if signal == syscall.SIGSTOP {
			must(b, victim.Signal(syscall.SIGKILL))
		}
		_, err := victim.ExitCode()
		must(b, err)
		must(b, victim.Start())
		must(b, c.AwaitServing(formBound))
		replicasEqual(b, other)
	}
	slices.Sort(gaps)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(gaps[len(gaps)/2].Milliseconds()), "median-ms")
	b.ReportMetric(float64(slices.Max(gaps).Milliseconds()), "worst-ms")
}

func awaitWrite(b *testing.B, conn *harness.Client) {
	for start := time.Now(); time.Since(start) < formBound; {
		if _, outcome, _ := conn.Do("SET", "k", "v"); outcome == harness.OK {
			return
		}
	}
	b.Fatalf("no write in %v", formBound)
}
