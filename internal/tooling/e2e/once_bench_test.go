//go:build e2e

package e2e

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/tooling/harness"
)

// BenchmarkOnce reports the CPU of three nodes for a request behind ONCE, relative to the same
// request without it. 50 connections reuse their ids, and write random ones of 10,000 keys.
// Run it with -benchtime 1x.
func BenchmarkOnce(b *testing.B) {
	c := startShape(b, 256, 3, 1, harness.Three(1)...)
	incr := func() []string { return []string{"INCR", fmt.Sprint("key:", rand.IntN(10_000))} }
	single := func() [][]string { return [][]string{incr()} }
	for _, load := range []struct {
		name    string
		depth   int
		request func() [][]string
	}{
		{"INCR", 1, single},
		{"pipelined", 16, single},
		{"EXEC", 1, func() [][]string { return [][]string{{"MULTI"}, incr(), incr(), {"EXEC"}} }},
	} {
		b.Run(load.name, func(b *testing.B) {
			measureRequests(b, c, load.depth, true, load.request) // creates the keys and most records
			var plain, once float64
			const rounds = 3
			for range rounds {
				plain += measureRequests(b, c, load.depth, false, load.request).cpu
				once += measureRequests(b, c, load.depth, true, load.request).cpu
			}
			b.ReportMetric(plain/rounds*1e6, "µs-plain")
			b.ReportMetric(once/plain, "once/plain")
		})
	}
}

// requestCost is the CPU seconds that all nodes spend on a request, and the requests per second.
type requestCost struct{ cpu, rate float64 }

// measureRequests runs 50 connections for one round.
func measureRequests(b *testing.B, c *harness.Cluster, depth int, once bool, request func() [][]string) requestCost {
	cpu := func() (seconds float64) {
		for _, n := range c.Nodes {
			seconds += harness.CPUSeconds(n.Pid())
		}
		return seconds
	}
	before, start := cpu(), time.Now()
	done := make([]int, 50)
	var clients errgroup.Group
	for i := range done {
		clients.Go(func() error {
			conn := harness.Client{Addr: c.Nodes[i%len(c.Nodes)].Client}
			defer conn.Close()
			for ; time.Since(start) < 3*time.Second; done[i] += depth {
				number := strconv.FormatInt(start.UnixMicro()+int64(done[i]/depth), 10)
				var commands [][]string
				for place := range depth {
					commands = append(commands, request()...)
					if last := &commands[len(commands)-1]; once {
						*last = slices.Concat([]string{"ONCE", fmt.Sprint(i, "-", place), number}, *last)
					}
				}
				for _, result := range conn.Pipeline(commands...) {
					if result.Err != nil {
						return result.Err
					}
				}
			}
			return nil
		})
	}
	must(b, clients.Wait())
	total := 0
	for _, n := range done {
		total += n
	}
	return requestCost{(cpu() - before) / float64(total), float64(total) / time.Since(start).Seconds()}
}
