//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
)

func TestUpgradeRollingFromVersion6(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	rollWithPoints(t, clusterOf(t, sixthRelease(t), 1, 2, 3), version.V6)
}

// rollWithPoints is rollAndFinalize while a cache evicts and restore points are saved. Hashes, sets and the expiries of
// long values change after each round of restarts, and after finalize. It returns the points, and a check of the last one's keys.
func rollWithPoints(t *testing.T, c *harness.Cluster, from version.Cluster) (dir string, last func(*harness.Node)) {
	a := c.Nodes[0]
	reads := writeVersion5(t, a)
	cli(t, a, 0, "cache", "set", "30", "--size", "1MiB", "--volatile")
	repliesTo(t, a, "SELECT 30", "SET lasting v", "HSET session user 7")
	reads = append(reads, "SELECT 30", "GET lasting", "HGETALL session")
	unchanged := keepsReplies(t, a, reads)
	stopFilling := keepFillingCache(t, c, 30)
	model := newDictModel(t, a, 31)
	long := strings.Repeat("x", 30_000)
	repliesTo(t, a, "SELECT 32", "SET string "+long, "HSET hash field "+long)
	snapshot := func() func(*harness.Node) {
		dicts := model.check()
		values := keepsReplies(t, a, []string{"SELECT 32", "GET string", "PEXPIRETIME string", "HGETALL hash", "HPEXPIRETIME hash FIELDS 1 field"})
		return func(n *harness.Node) {
			dicts(n)
			values(n)
		}
	}
	check := snapshot()
	points := followUpgrade(t, a, unchanged)
	change := func() {
		check(a)
		awaitEviction(t, a)
		points.useReleaseOfNode()
		points.endPeriod()
		model.change(a)
		repliesTo(t, a, "SELECT 32", "EXPIRE string 9000", "HEXPIRE hash 9000 FIELDS 1 field")
		wantPrinted(t, a, "[OK "+long+" "+long+"]", "SELECT 32", "GET string", "HGET hash field")
		check = snapshot()
		points.beginPeriod(check)
	}
	change()
	rollAndFinalize(t, c, from, func(n *harness.Node) {
		unchanged(n)
		if n == a { // The others hold restored backups.
			change()
		}
	})
	for range testsize.Pick(1, 10) {
		change()
	}
	stopFilling()
	for _, n := range c.Nodes {
		check(n)
	}
	replicasEqual(t, a)
	if got := overfillCache(t, a, 30); !got.Volatile || got.Size != 1<<20 {
		t.Errorf("the cache is now %+v", got)
	}
	unchanged(a)

	// With room to spare the cache's keys stand still, so the last point shows whether all evictions were saved.
	cli(t, a, 0, "cache", "resize", "30", "--size", "1GiB")
	points.beginPeriod(check)
	restored := points.wantRestored()
	wantSameReplies(t, a, restored, "SELECT 30", "DBSIZE")
	return points.dirs[0], func(n *harness.Node) {
		unchanged(n)
		check(n)
	}
}

// keepFillingCache writes to each node in turn. A write may fail only because nodes restart.
func keepFillingCache(t *testing.T, c *harness.Cluster, db int) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	targets := clientTargets(c)
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; wake.Sleep(ctx, 20*time.Millisecond); i++ {
			conn := harness.Client{Addr: targets[i%len(targets)].Addr}
			_, _, err := conn.Do("SELECT", fmt.Sprint(db))
			if err == nil {
				_, _, err = conn.Do("SET", fmt.Sprint("filler:", i), strings.Repeat("x", 10_000), "EX", "9000")
			}
			conn.Close()
			if text := fmt.Sprint(err); strings.Contains(text, "OOM") {
				t.Errorf("write %d to the cache: %s", i, text)
			}
		}
	})
	stop = func() {
		cancel()
		writer.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// awaitEviction waits until the only cache evicts a key and is near its size.
func awaitEviction(t *testing.T, n *harness.Node) {
	t.Helper()
	now := onlyCache(t, n)
	must(t, harness.Await(time.Minute, func(context.Context) error {
		before := now
		now = onlyCache(t, n)
		if now.Evicted <= before.Evicted || now.Used > now.Size*3/2 {
			return fmt.Errorf("the cache does not keep up: %+v", now)
		}
		return nil
	}))
}

func onlyCache(t *testing.T, n *harness.Node) adminapi.Cache {
	return cliJSON[[]adminapi.Cache](t, n, "cache", "list")[0]
}

// overfillCache writes 2 MB to the only cache, and returns it once it has evicted more keys.
func overfillCache(t *testing.T, n *harness.Node, db int) adminapi.Cache {
	before := onlyCache(t, n)
	writes := []string{fmt.Sprint("SELECT ", db)}
	for i := range 200 {
		writes = append(writes, fmt.Sprintf("SET page:%d:%d %s EX 9000", before.Evicted, i, strings.Repeat("x", 10_000)))
	}
	repliesTo(t, n, writes...)
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if now := onlyCache(t, n); now.Evicted <= before.Evicted {
			return fmt.Errorf("nothing was evicted: %+v", now)
		}
		return nil
	}))
	return onlyCache(t, n)
}

// A node without replicas sends the calls that are new in version 6 to leaders of the other release.
func TestUpgradeMixedCallsOfVersion6(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShape(t, 4, 1, 1,
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1, 2}, Bin: sixthRelease(t)}, harness.Spec{Name: "gateway", Bin: sixthRelease(t)})
	a, gateway := c.Nodes[0], c.Nodes[1]
	for _, bins := range [][2]string{{sixthRelease(t), thisRelease}, {thisRelease, sixthRelease(t)}} {
		restartWith(t, gateway, bins[1])
		restartWith(t, a, bins[0])
		awaitCheck(t, gateway)
		wantVersion(t, version.V6, c.Nodes...)
		openSession(t, gateway).want("FLUSHALL", "+OK").want("MSET a 1 b 2 c 3 d 4 e 5", "+OK").want("DEL a b c", ":3")
		if keys := fmt.Sprint(do(t, gateway, "KEYS", "[a-d]")); keys != "[d]" {
			t.Errorf("KEYS finds %s", keys)
		}
		cli(t, gateway, 0, "cache", "set", "1", "--size", "1MiB")
		overfillCache(t, gateway, 1)
		cli(t, gateway, 0, "cache", "unset", "1")
	}
}
