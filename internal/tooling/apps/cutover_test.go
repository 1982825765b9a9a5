//go:build apps

package apps

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	sourceWrites = 1000             // a second
	followTime   = 10 * time.Second // between catching up and the cutover
)

var sourceKeys = flag.Int("keys", 20_000, "keys in the source of BenchmarkCutover")

// BenchmarkCutover moves in from a Redis that takes writes, as docs/import.md says, and out
// again. It reports the time from the writers' stop to the end of import --follow, and the
// time and peak memory of each command. Every copy must pass import --check.
func BenchmarkCutover(b *testing.B) {
	b.Setenv("XDG_CACHE_HOME", b.TempDir())
	source, destination, node := startRedis(b), startRedis(b), startCluster(b).Nodes[0]
	fillSource(b, source)
	sums := map[string]float64{}
	run := func(name string, args ...string) {
		start, cmd := time.Now(), adminCommand(b, node, args...)
		if output, err := cmd.CombinedOutput(); err != nil {
			b.Fatalf("%v: %v\n%.2000s", args, err, output)
		}
		sums[name+"-s"] += time.Since(start).Seconds()
		sums[name+"-MiB"] += peakMiB(cmd)
	}
	for b.Loop() {
		stopWriters := startWriters(b, source)
		start, follow := time.Now(), adminCommand(b, node, "import", "--follow", "redis://"+source)
		finish := startFollowing(b, follow)
		sums["catch-up-s"] += time.Since(start).Seconds()
		<-time.After(followTime)
		sums["writes/s"] += stopWriters()
		start = time.Now()
		finish()
		sums["cutover-s"] += time.Since(start).Seconds()
		sums["follow-MiB"] += peakMiB(follow)

		run("check", "import", "--check", "redis://"+source)
		flush(b, node.Client)
		run("import", "import", "redis://"+source)
		run("export", "export", "redis://"+destination)
		run("check-export", "import", "--check", "redis://"+destination)
		flush(b, node.Client)
		flush(b, destination)
	}
	b.ReportMetric(0, "ns/op")
	for unit, sum := range sums {
		b.ReportMetric(sum/float64(b.N), unit)
	}
}

// peakMiB is the most resident memory that a command has had. Linux starts that count at
// the size of the parent.
func peakMiB(cmd *exec.Cmd) float64 {
	return float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) / 1024
}

func flush(b *testing.B, addr string) {
	c := &harness.Client{Addr: addr}
	defer c.Close()
	_, _, err := c.Do("FLUSHALL")
	must(b, err)
}

// writeKey creates or changes key number i. Four in five keys are strings, half of them with
// a TTL, and the others are small collections.
func writeKey(i int) []string {
	name, value := fmt.Sprint("key:", i), strings.Repeat(fmt.Sprintf("%016x", rand.Uint64()), 16)
	switch kind := i % 20; {
	case kind == 0:
		return []string{"HSET", name, "data", value, "state", "new", "owner", name}
	case kind == 1:
		return []string{"RPUSH", name, value, name}
	case kind == 2:
		return []string{"SADD", name, value[:16], name}
	case kind == 3:
		return []string{"ZADD", name, "1", value[:16], "2", name}
	case kind%2 == 0:
		return []string{"SET", name, value, "EX", "86400"}
	}
	return []string{"SET", name, value}
}

func sendAll(c *harness.Client, commands [][]string) error {
	for _, r := range c.Pipeline(commands...) {
		if r.Err != nil {
			return r.Err
		}
	}
	return nil
}

func fillSource(b *testing.B, addr string) {
	c := &harness.Client{Addr: addr}
	defer c.Close()
	var commands [][]string
	for i := range *sourceKeys {
		if commands = append(commands, writeKey(i)); len(commands) == 1000 || i == *sourceKeys-1 {
			must(b, sendAll(c, commands))
			commands = nil
		}
	}
}

// startWriters changes random keys, and deletes one in ten. stop returns the rate that it reached.
func startWriters(b *testing.B, addr string) (stop func() (perSecond float64)) {
	ctx, cancel := context.WithCancel(b.Context())
	start, sent, ended := time.Now(), 0, make(chan error, 1)
	go func() {
		c := &harness.Client{Addr: addr}
		defer c.Close()
		var err error
		for ; ctx.Err() == nil && err == nil; <-time.After(5 * time.Millisecond) {
			var commands [][]string
			for due := int(time.Since(start).Seconds() * sourceWrites); sent < due; sent++ {
				command := writeKey(rand.IntN(*sourceKeys))
				if sent%10 == 0 {
					command = []string{"DEL", command[1]}
				}
				commands = append(commands, command)
			}
			err = sendAll(c, commands)
		}
		ended <- err
	}()
	return func() float64 {
		cancel()
		must(b, <-ended)
		return float64(sent) / time.Since(start).Seconds()
	}
}
