//go:build e2e

package e2e

import (
	"fmt"
	"reflect"
	"testing"

	"shardkv/internal/tooling/harness"
)

// TestFlushOutlastsFaults counts and flushes keys. A node dies and shards move
// right after the flush, while its rows are being deleted.
func TestFlushOutlastsFaults(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const keys, typed = 20_000, 6 // writeAllTypes makes so many in each database
	c, unchanged := typedCluster(t, thisRelease, 1, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	fill := func(n int) {
		for first := 0; first < n; first += 1000 {
			line := []byte("MSET")
			for i := range 1000 {
				line = fmt.Appendf(line, " key%d v", first+i)
			}
			repliesTo(t, a, string(line))
		}
	}
	want := func(n *harness.Node, line string, reply any) {
		t.Helper()
		if got := repliesTo(t, n, line)[0]; !reflect.DeepEqual(got, reply) {
			t.Fatalf("%s at %s: %.200s, want %v", line, n.Name, fmt.Sprint(got), reply)
		}
	}
	fill(keys)
	want(a, "DBSIZE", int64(keys+typed))
	want(a, "DEL key0 key1 key2", int64(3))
	want(b, "DBSIZE", int64(keys+typed-3))
	unchanged(a)

	repliesTo(t, a, "FLUSHDB ASYNC", "RPUSH l new")
	must(t, b.Kill())
	want(a, "KEYS *", []any{"l"})
	must(t, b.Start())
	must(t, c.AwaitServing(leaderBound))
	cli(t, a, 0, "group", "leave", "2")
	want(b, "LRANGE l 0 -1", []any{"new"})
	want(b, "RANDOMKEY", "l")
	fill(2000)
	want(b, "DBSIZE", int64(2001))
	awaitCheck(t, a)
	replicasEqual(t, a)

	dir := t.TempDir() // the other databases still have their keys
	wantBackup(t, a, 0, "keys: 2,091,", "create", dir)
	repliesTo(t, b, "FLUSHALL")
	if got := repliesTo(t, a, "SELECT 15", "DBSIZE")[1]; got != int64(0) {
		t.Fatalf("database 15 has %v keys after FLUSHALL", got)
	}
	wantBackup(t, a, 0, "keys:", "restore", dir)
	want(b, "DBSIZE", int64(2001))
}
