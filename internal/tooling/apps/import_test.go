//go:build apps

package apps

import (
	"flag"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

var hugeElements = flag.Int("elements", 50_000, "elements in each of the huge keys of BenchmarkImport")

// BenchmarkImport imports from a server and from its dump, each time into a new cluster. With
// -baseline it reports how many times as fast that is as the other binary's import into its own cluster.
func BenchmarkImport(b *testing.B) {
	b.Run("small", func(b *testing.B) { benchmarkImport(b, fillSource) })
	b.Run("huge", func(b *testing.B) { benchmarkImport(b, fillHugeKeys) })
}

func benchmarkImport(b *testing.B, fill func(*testing.B, string)) {
	dir := b.TempDir()
	source := startRedis(b, "--dir", dir)
	fill(b, source)
	c := &harness.Client{Addr: source}
	defer c.Close()
	_, _, err := c.Retry(bound, "SAVE")
	must(b, err)
	var before time.Duration
	run := func(name, binary, from string) {
		b.Run(name, func(b *testing.B) {
			took := timeImport(b, binary, from)
			if binary != "" {
				before = took
			} else if before > 0 {
				b.ReportMetric(before.Seconds()/took.Seconds(), "x-baseline")
			}
		})
	}
	if *baseline != "" {
		run("baseline", *baseline, "redis://"+source)
	}
	run("server", "", "redis://"+source)
	run("file", "", filepath.Join(dir, "dump.rdb"))
}

// timeImport uses the binary of this tree unless another is named.
func timeImport(b *testing.B, binary, from string) time.Duration {
	cluster := newCluster(b)
	for _, n := range cluster.Nodes {
		n.Bin = binary
	}
	must(b, cluster.Start())
	awaitHealthy(b, cluster)
	for b.Loop() {
		cmd := adminCommand(b, cluster.Nodes[0], "import", from)
		if binary != "" {
			cmd.Path = binary
		}
		if output, err := cmd.CombinedOutput(); err != nil {
			b.Fatalf("%v\n%.2000s", err, output)
		}
		b.ReportMetric(peakMiB(cmd), "MiB")
		b.StopTimer()
		flush(b, cluster.Nodes[0].Client) // The next import needs empty databases.
		b.StartTimer()
	}
	return b.Elapsed() / time.Duration(b.N)
}

// fillHugeKeys writes one key of each type.
func fillHugeKeys(b *testing.B, addr string) {
	c := &harness.Client{Addr: addr}
	defer c.Close()
	var commands [][]string
	for i := range *hugeElements {
		e := fmt.Sprintf("element:%024d", i)
		commands = append(commands, []string{"APPEND", "string", e}, []string{"HSET", "hash", e, e}, []string{"RPUSH", "list", e},
			[]string{"SADD", "set", e}, []string{"ZADD", "zset", fmt.Sprint(i), e}, []string{"XADD", "stream", "*", "f", e})
		if len(commands) >= 1000 || i == *hugeElements-1 {
			must(b, sendAll(c, commands))
			commands = nil
		}
	}
}
