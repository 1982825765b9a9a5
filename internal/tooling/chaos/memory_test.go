//go:build chaos

package chaos

import (
	"context"
	"flag"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/chaos/txnload"
	"shardkv/internal/tooling/harness"
)

const (
	oneGiB     = "[memory]\ntotal = \"1GiB\"\n"
	leastTotal = "[memory]\ntotal = \"512MiB\"\n"

	bulkTimeout = 10 * time.Minute // of a command that goes through all data
)

var dataMB = flag.Int("data-mb", 1200, "megabytes that TestWithinOneGiB stores on each node")

// TestWithinOneGiB moves shards and takes a backup while queues and transactions run, and
// restores it. Each node has eight groups, and by default more data than memory.
func TestWithinOneGiB(t *testing.T) {
	specs := threeWith(oneGiB+"[migration]\npull_rate = \"unlimited\"\n", 1, 2, 3, 4, 5, 6, 7, 8)
	source := startCapped(t, specs)
	client := &harness.Client{Addr: source.Nodes[0].Client}
	defer client.Close()
	for _, args := range each(*dataMB, "SET", value1MB)(0) {
		_, _, err := client.Retry(formBound, args...)
		must(t, err)
	}
	var targets []load.Target
	for _, n := range source.Nodes {
		targets = append(targets, load.Target{Name: n.Name, Addr: n.Client})
	}
	queues, err := txnload.Start("t.", 1, t.TempDir(), func() []load.Target { return targets })
	must(t, err)
	defer queues.Stop()

	runCLI(t, source, "group", "leave", "--wait", "5", "6", "7", "8")
	backup := filepath.Join(t.TempDir(), "backup")
	checkRestored := queues.BeginBackup()
	runCLI(t, source, "backup", "create", backup)
	queues.Stop()
	for _, name := range []string{"list", "move", "zset", "stream"} {
		if queues.Progress().Effects[name] == 0 {
			t.Errorf("the %s queue made no progress", name)
		}
	}
	if _, faults := queues.Judge(); len(faults) > 0 {
		t.Error(faults)
	}

	restored := startCapped(t, specs)
	runCLI(t, restored, "backup", "restore", backup)
	must(t, checkRestored(restored.Nodes[0].Client))
	reader := &harness.Client{Addr: restored.Nodes[1].Client}
	defer reader.Close()
	for _, key := range numberedKeys(0, *dataMB) {
		if value, _, err := reader.Retry(formBound, "GET", key); value != value1MB {
			t.Fatalf("%s is not restored: %v", key, err)
		}
	}
}

// TestSmallReplicasApplyEverything sends the largest transaction through a node without replicas.
// The others would refuse it from a client of their own.
func TestSmallReplicasApplyEverything(t *testing.T) {
	c := startCapped(t, append(threeWith(leastTotal, 1), harness.Spec{Name: "large"}))
	largest := encodeRequest(multi(each(1<<17, "SET", value1MB[:2000])(0)...))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	overload{enough: 1}.client(ctx, c.Node("large").Client, largest, func(outcome string) {
		cancel()
		if outcome != "done" {
			t.Errorf("the transaction ended with %s", outcome)
		}
	})
	runCLI(t, c, "verify", "--timeout", "5m")
}

// startCapped starts nodes that are killed if they pass the memory that `shardkv check` prints.
func startCapped(t *testing.T, specs []harness.Spec) *harness.Cluster {
	c := startForOverload(t, specs)
	var watchers sync.WaitGroup
	t.Cleanup(watchers.Wait)
	for _, n := range c.Nodes {
		limit := promisedMemory(t, n)
		watchers.Go(func() { capMemory(t.Context(), t, n, limit) })
	}
	return c
}

func runCLI(t *testing.T, c *harness.Cluster, args ...string) {
	t.Helper()
	if stdout, stderr, status := c.Nodes[0].CLI(bulkTimeout, args...); status != 0 {
		t.Fatalf("%v: status %d: %s%s", args, status, stdout, stderr)
	}
}
