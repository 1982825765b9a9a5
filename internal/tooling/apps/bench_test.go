//go:build apps

package apps

import (
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// comparison sums up turns on a cluster, or another store, and on one Redis that syncs every write.
// They alternate, so that both meet the same noise.
type comparison struct {
	cluster                *harness.Cluster
	node, redis            string // addresses
	items                  int
	entries                uint64
	redisTime, clusterTime time.Duration
}

func startComparison(b *testing.B) comparison {
	c, master := automatic(3).start(b)
	return comparison{cluster: c, node: master, redis: startSyncedRedis(b)}
}

func startSyncedRedis(b *testing.B) string {
	return startRedis(b, "--appendonly", "yes", "--appendfsync", "always")
}

// turn runs the same items on each server. The functions return the time that they took.
func (c *comparison) turn(b *testing.B, items int, onRedis, onCluster func() time.Duration) {
	c.items += items
	c.redisTime += onRedis()
	if c.cluster == nil {
		c.clusterTime += onCluster()
		return
	}
	c.entries += countEntries(b, c.cluster, func() { c.clusterTime += onCluster() })
}

func (c *comparison) report(b *testing.B, item string) {
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(c.items)/c.clusterTime.Seconds(), item+"s/s")
	b.ReportMetric(float64(c.items)/c.redisTime.Seconds(), "redis-"+item+"s/s")
	b.ReportMetric(c.redisTime.Seconds()/c.clusterTime.Seconds(), "x-redis")
	if c.cluster != nil {
		b.ReportMetric(float64(c.entries)/float64(c.items), "entries/"+item)
	}
}

// countEntries returns how many entries all groups logged while f ran.
func countEntries(t testing.TB, c *harness.Cluster, f func()) uint64 {
	before, err := c.LogEntries(t.Context())
	must(t, err)
	f()
	after, err := c.LogEntries(t.Context())
	must(t, err)
	return after - before
}
