//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"shardkv/internal/planner/adminapi"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
)

func TestUpgradeRollingFromVersion6(t *testing.T) {
	t.Parallel()
	c := clusterOf(t, sixthRelease(t), 1, 2, 3)
	a := c.Nodes[0]
	reads := writeVersion5(t, a)
	cli(t, a, 0, "cache", "set", "30", "--size", "1MiB", "--volatile")
	repliesTo(t, a, "SELECT 30", "SET lasting v", "HSET session user 7")
	reads = append(reads, "SELECT 30", "GET lasting", "HGETALL session")
	unchanged := keepsReplies(t, a, reads)
	overfillCache(t, a, 30)
	rollAndFinalize(t, c, version.V6, unchanged)
	if got := overfillCache(t, a, 30); !got.Volatile || got.Size != 1<<20 {
		t.Errorf("the cache is now %+v", got)
	}
	unchanged(a)
}

// overfillCache writes 2 MB to the only cache, and returns it once it has evicted more keys.
func overfillCache(t *testing.T, n *harness.Node, db int) adminapi.Cache {
	list := func() adminapi.Cache { return cliJSON[[]adminapi.Cache](t, n, "cache", "list")[0] }
	before := list()
	writes := []string{fmt.Sprint("SELECT ", db)}
	for i := range 200 {
		writes = append(writes, fmt.Sprintf("SET page:%d:%d %s EX 9000", before.Evicted, i, strings.Repeat("x", 10_000)))
	}
	repliesTo(t, n, writes...)
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if now := list(); now.Evicted <= before.Evicted {
			return fmt.Errorf("nothing was evicted: %+v", now)
		}
		return nil
	}))
	return list()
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
