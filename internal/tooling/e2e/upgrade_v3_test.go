//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
)

// counting returns a text without spaces in which no two pages are alike.
func counting(size int) string {
	var b []byte
	for len(b) < size {
		b = fmt.Appendf(b, "%d,", len(b))
	}
	return string(b[:size])
}

// writeVersion3 stores what is new in cluster version 3, beside every type in every database.
// It returns the commands that read it all.
func writeVersion3(t *testing.T, n *harness.Node) (reads []string) {
	long := counting(1_200_000)
	repliesTo(t, n, "SELECT 1", "SET flushed "+long, "RPUSH l flushed", "FLUSHDB ASYNC")
	reads = writeAllTypes(t, n)
	writes := []string{
		"SELECT 1",
		"SET string " + counting(9<<20), "APPEND string end", "SETRANGE string 65530 across-two-pages", "SETBIT sparse 20000000 1",
		"HSET hash f " + long, "RPUSH list short " + long, "XADD stream 1 f " + long,
	}
	for first := 0; first < 12_000; first += 2000 {
		zadd, rpush := []byte("ZADD board"), []byte("RPUSH queue")
		for i := first; i < first+2000; i++ {
			zadd = fmt.Appendf(zadd, " %d m%[1]d", i)
			rpush = fmt.Appendf(rpush, " %d", i)
		}
		writes = append(writes, string(zadd), string(rpush))
	}
	writes = append(writes, "ZREMRANGEBYRANK board 1000 9999", "LREM queue 1 10000", "LTRIM queue 9000 -1")
	repliesTo(t, n, writes...)
	const library = "#!lua name=kept\nredis.register_function('length', function(keys) return redis.call('STRLEN', keys[1]) end)"
	must(t, dial(t, n).FunctionLoad(t.Context(), library).Err())
	return append(reads, "SELECT 1", "DBSIZE", "EXISTS flushed", "GET string", "GET sparse", "HGETALL hash", "LRANGE list 0 -1", "XRANGE stream - +",
		"ZRANGE board 0 -1 WITHSCORES", "ZRANK board m11000", "ZRANGE board 999 1001", "LRANGE queue 0 -1", "LINDEX queue 1500",
		"FUNCTION LIST LIBRARYNAME kept WITHCODE", "FCALL length 1 string")
}

// wantWritable changes the keys of writeVersion3.
func wantWritable(t *testing.T, n *harness.Node) {
	t.Helper()
	got := fmt.Sprint(repliesTo(t, n, "SELECT 1", "APPEND string !", "GETRANGE string -4 -1", "ZADD board 5000 new", "ZRANK board m11000",
		"LPOP queue", "LINDEX queue 1500", "HSTRLEN hash f", "DEL hash", "DBSIZE"))
	const want = "[OK 9437188 end! 1 2001 9000 10502 1200000 1 12]"
	if got != want {
		t.Errorf("writes at %s: %s, want %s", n.Name, got, want)
	}
}

func TestUpgradeRollingFromVersion3(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := clusterOf(t, thirdRelease(t), 1, 2, 3)
	a := c.Nodes[0]
	rollAndFinalize(t, c, version.V3, keepsReplies(t, a, writeVersion3(t, a)))
	wantWritable(t, a)
}

// Release 0.3.0 raises a mixed cluster from version 2 to 3. This release then offers all of
// version 3, and restores a backup of 0.3.0, without waiting for a later version.
func TestUpgradeMixedClusterReachesVersion3(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShape(t, 16, 1, 2,
		harness.Spec{Name: "old", Ctrler: true, Groups: []int{1}, Bin: secondRelease(t)},
		harness.Spec{Name: "new", Groups: []int{2}})
	old, current := c.Nodes[0], c.Nodes[1]
	restartWith(t, old, thirdRelease(t))
	awaitCheck(t, current)
	wantVersion(t, version.V2, c.Nodes...)
	finalizeRefused(t, current, "an old release runs on old")
	cli(t, old, 0, "upgrade", "finalize")
	wantVersion(t, version.V3, c.Nodes...)

	unchanged := keepsReplies(t, old, writeVersion3(t, current))
	unchanged(current)
	dir := t.TempDir()
	wantBackup(t, old, 0, "", "create", dir)
	repliesTo(t, current, "FLUSHALL", "FUNCTION FLUSH")
	wantBackup(t, current, 0, "", "restore", dir)
	unchanged(old)
	wantWritable(t, current)
	wantCallsAnswered(t, current, old)
	wantCallsAnswered(t, old, current)
}

// wantCallsAnswered runs commands at one node that need an answer of the other.
func wantCallsAnswered(t *testing.T, from, to *harness.Node) {
	t.Helper()
	name := "client-of-" + to.Name
	client := dial(t, to)
	subscription := client.Subscribe(t.Context(), name)
	defer subscription.Close()
	_, err := subscription.Receive(t.Context())
	must(t, err)
	must(t, client.Do(t.Context(), "CLIENT", "SETNAME", name).Err())
	sha, err := client.ScriptLoad(t.Context(), "return '"+name+"'").Result()
	must(t, err)
	for line, want := range map[string]string{
		"CLIENT LIST":                           name,
		"PUBSUB CHANNELS":                       name,
		"PUBLISH " + name + " hello":            "1",
		"EVALSHA " + sha + " 0":                 name,
		"CONFIG SET notify-keyspace-events KEA": "OK",
	} {
		if got := fmt.Sprint(repliesTo(t, from, line)); !strings.Contains(got, want) {
			t.Errorf("%s at %s: %s, want %s", line, from.Name, got, want)
		}
	}
}
