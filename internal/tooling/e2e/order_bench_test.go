//go:build e2e

package e2e

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// BenchmarkPipelineOrder reports the rate and the CPU of pipelines of 16 commands, relative to the
// last release. Three hosts have one group, and four have four. Run it with -benchtime 1x.
func BenchmarkPipelineOrder(b *testing.B) {
	value := strings.Repeat("x", 100)
	for _, hosts := range []int{3, 4} {
		b.Run(fmt.Sprint(hosts, "-hosts"), func(b *testing.B) {
			last, this := startHosts(b, hosts, lastRelease(b)), startHosts(b, hosts, thisRelease)
			for _, load := range []struct {
				name          string
				percent, keys int // of SETs among the commands
			}{
				{"SET", 100, 10_000_000}, {"SET-on-few-keys", 100, 1000}, {"mixed", 25, 100_000}, {"GET", 0, 100_000},
			} {
				request := func() [][]string {
					key := fmt.Sprint("key:", rand.IntN(load.keys))
					if rand.IntN(100) < load.percent {
						return [][]string{{"SET", key, value}}
					}
					return [][]string{{"GET", key}}
				}
				b.Run(load.name, func(b *testing.B) {
					const rounds = 3
					var rate, cpu float64
					for range rounds {
						before := measureRequests(b, last, 16, false, request)
						now := measureRequests(b, this, 16, false, request)
						rate += now.rate / before.rate / rounds
						cpu += now.cpu / before.cpu / rounds
					}
					b.ReportMetric(rate, "rate/last")
					b.ReportMetric(cpu, "CPU/last")
				})
			}
		})
	}
}

// startHosts gives three hosts one group. More hosts get a group each, with replicas on the next two.
func startHosts(b *testing.B, hosts int, bin string) *harness.Cluster {
	specs := make([]harness.Spec, hosts)
	for i := range specs {
		specs[i] = harness.Spec{Name: fmt.Sprint("host", i), Ctrler: i < 3, Groups: []int{1}, Bin: bin}
		if hosts > 3 {
			specs[i].Groups = []int{1 + i, 1 + (i+1)%hosts, 1 + (i+2)%hosts}
		}
	}
	c := newCluster(b, harness.Settings{Shards: 256, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(b, c.Start())
	awaitCheck(b, c.Nodes[0])
	return c
}
