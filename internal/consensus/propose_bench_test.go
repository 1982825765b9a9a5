package consensus

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// BenchmarkPropose is the time until a proposal is answered, by three replicas
// in this process whose logs share the disk that TMPDIR chooses.
func BenchmarkPropose(b *testing.B) {
	for _, proposers := range []int{1, 3, 16} {
		b.Run(fmt.Sprint("proposers=", proposers), func(b *testing.B) {
			w := newWorld(b)
			w.tune = func(c *Config) { c.Bounds = Bounds{SnapshotEntries: 1 << 30, SnapshotBytes: 1 << 40} }
			l := w.form("a", "b", "c")
			data := []byte(strings.Repeat("x", 300))
			took := make([]time.Duration, b.N)
			var next atomic.Int64
			var wg sync.WaitGroup
			b.ResetTimer()
			for range proposers {
				wg.Go(func() {
					for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
						start := time.Now()
						if _, err := l.Propose(context.Background(), data); err != nil {
							b.Error(err)
							return
						}
						took[i-1] = time.Since(start)
					}
				})
			}
			wg.Wait()
			b.StopTimer()
			for _, q := range []float64{0.5, 0.99} {
				b.ReportMetric(quantile(took, q), fmt.Sprintf("p%g-µs", 100*q))
			}
		})
	}
}

// quantile q of the times, in microseconds.
func quantile(times []time.Duration, q float64) float64 {
	slices.Sort(times)
	return float64(times[int(q*float64(len(times)-1))].Microseconds())
}
