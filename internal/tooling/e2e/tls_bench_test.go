//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	benchload "shardkv/internal/tooling/bench/load"
	"shardkv/internal/tooling/harness"
)

// BenchmarkTLS compares a cluster with TLS on every port to one without. Each
// iteration loads both in turn for a second; the medians are reported.
func BenchmarkTLS(b *testing.B) {
	start := func(secure bool) *harness.Cluster {
		c := newCluster(b, harness.Settings{Shards: 64, CtrlerReplicas: 3, GroupReplicas: 3, TLS: secure}, harness.Three(1, 2, 3)...)
		must(b, c.Start())
		awaitNoProblems(b, c)
		throughputOf(b, c, benchload.Fill, 16)
		return c
	}
	plain, secure := start(false), start(true)
	for _, op := range []string{benchload.Get, benchload.Set} {
		for _, pipeline := range []int{1, 16} {
			b.Run(fmt.Sprintf("%s/pipeline=%d", op, pipeline), func(b *testing.B) {
				samples := map[string][]float64{}
				for b.Loop() {
					without, with := throughputOf(b, plain, op, pipeline), throughputOf(b, secure, op, pipeline)
					for unit, v := range map[string]float64{
						"plain-ops/s": without.PerSecond, "tls-ops/s": with.PerSecond, "tls/plain": with.PerSecond / without.PerSecond,
						"plain-cpu-µs/op": without.ServerMicros, "tls-cpu-µs/op": with.ServerMicros,
					} {
						samples[unit] = append(samples[unit], v)
					}
				}
				for unit, all := range samples {
					slices.Sort(all)
					b.ReportMetric(all[len(all)/2], unit)
				}
			})
		}
	}
}

func throughputOf(b *testing.B, c *harness.Cluster, op string, pipeline int) benchload.Result {
	spec := benchload.Spec{
		Op: op, Clients: 64, Value: 256, Keys: 10_000, Pipeline: pipeline,
		Warmup: 250 * time.Millisecond, Duration: time.Second, Timeout: refusedBound,
	}
	for _, n := range c.Nodes {
		spec.Addrs, spec.Pids = append(spec.Addrs, n.Client), append(spec.Pids, n.Pid())
	}
	result, err := benchload.Run(b.Context(), spec, &benchload.RESP{Spec: spec, Dial: harness.Dial})
	must(b, err)
	if op != benchload.Fill && result.Errors > 0 {
		b.Fatal(result.FirstError)
	}
	return result
}
