//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// BenchmarkLiveMove moves a shard to and fro under clients. It reports the pauses, the
// slowest command, and the most anonymous memory of a node before and during the moves.
func BenchmarkLiveMove(b *testing.B) {
	for _, mib := range []int{10, 128, 1024} {
		b.Run(fmt.Sprint(mib, "MiB"), func(b *testing.B) {
			specs := harness.Three(1, 2)
			for i := range specs {
				specs[i].Extra = "[migration]\npull_rate = \"32MiB/s\"\n"
			}
			s := startLiveShard(b, 4, specs)
			s.fill(mib)
			var peak int64
			measure := func(context.Context) {
				for _, n := range s.c.Nodes {
					_, anonymous, _ := n.RSS() // 0 without /proc
					peak = max(peak, anonymous)
				}
			}
			measure(b.Context())
			before, stop := peak, s.write("small", 100, 2000)
			var pauses []float64
			for b.Loop() {
				paused := s.metric("shard_move_pause_seconds_sum")
				s.startMove()
				s.awaitMove(measure)
				pauses = append(pauses, 1000*(s.metric("shard_move_pause_seconds_sum")-paused))
			}
			slices.Sort(pauses)
			b.ReportMetric(pauses[len(pauses)/2], "p50-pause-ms")
			b.ReportMetric(pauses[len(pauses)*99/100], "p99-pause-ms")
			b.ReportMetric(float64(stop()/time.Millisecond), "slowest-command-ms")
			b.ReportMetric(float64(before>>20), "before-MiB")
			b.ReportMetric(float64(peak>>20), "peak-MiB")
		})
	}
}
