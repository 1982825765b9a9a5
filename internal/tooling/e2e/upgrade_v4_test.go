//go:build e2e

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/diag"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
)

// writeVersion4 stores what is new in cluster version 4, beside every type in every database.
// It returns the commands that read it all.
func writeVersion4(t *testing.T, n *harness.Node) (reads []string) {
	reads = writeAllTypes(t, n)
	var pairs, fields []byte
	for i := range 500 {
		pairs = fmt.Appendf(pairs, " f%d %[1]d", i)
		fields = fmt.Appendf(fields, " f%d", i)
	}
	writes := []string{
		"SELECT 1",
		"HSETEX timed EX 9000 FIELDS 500" + string(pairs), "HEXPIRE timed 8000 FIELDS 2 f7 f400", "HSET timed lasting v",
		"SET paged " + counting(100_000), "SETRANGE paged 4090 across-two-pages",
	}
	reads = append(reads, "SELECT 1", "HGETALL timed", "HPEXPIRETIME timed FIELDS 500"+string(fields), "GET paged")
	for _, key := range queueKeys("bull:mail") { // A key family would look for them in one shard.
		writes = append(writes, "SET "+key+" job")
		reads = append(reads, "GET "+key)
	}
	for i := range 64 { // Every group gets blocks that compress.
		writes = append(writes, fmt.Sprintf("SET text%d %s", i, counting(10_000+i)))
		reads = append(reads, fmt.Sprint("GET text", i))
	}
	repliesTo(t, n, writes...)
	return append(reads, "DBSIZE")
}

// Each release opens the compressed tables of the other, since a node flushes when it stops.
func TestUpgradeRollingFromVersion4(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := clusterOf(t, fourthRelease(t), 1, 2, 3)
	a := c.Nodes[0]
	unchanged := keepsReplies(t, a, writeVersion4(t, a))
	killed := c.Nodes[1] // rollAndFinalize never stops this one.
	restartWith(t, killed, killed.Bin)
	fileDigests(t, filepath.Join(killed.Dir, "groups"), "*.sst")
	rollAndFinalize(t, c, version.V4, unchanged)
}

// The calls of troubleshooting are new in cluster version 5, so until then a node answers for itself.
func TestTroubleshootingDuringAnUpgrade(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := clusterOf(t, fourthRelease(t), 1, 2, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	restartWith(t, a, thisRelease)
	restartWith(t, b, thisRelease)
	repliesTo(t, b, "FLUSHDB", "MSET k1 v k2 v k3 v k4 v", "CONFIG SET slowlog-log-slower-than 0", "GET atB")
	openSession(t, b).want("AUTH stranger wrong", "-WRONGPASS")
	replicasEqual(t, a)
	wantFromB := func(want bool) {
		t.Helper()
		for text, answer := range map[string]string{
			"GET atB":  cli(t, a, 0, "slowlog", "--count", "1000"),
			"FLUSHDB":  cli(t, a, 0, "events"),
			"stranger": fmt.Sprint(do(t, a, "ACL", "LOG")),
		} {
			if strings.Contains(answer, text) != want {
				t.Errorf("want %q: %v, in %s", text, want, answer)
			}
		}
		if s := cliJSON[diag.Space](t, a, "space"); s.Keys != 4 || s.MissingShards > 0 {
			t.Errorf("space: %+v", s)
		}
		if k := cliJSON[diag.Key](t, a, "inspect", "k1"); k.Type != "string" {
			t.Errorf("inspect: %+v", k)
		}
	}
	wantFromB(false)
	for _, command := range []string{"clients", "events"} {
		if _, warnings, _ := a.CLI(cliBound, command); !strings.Contains(warnings, "the upgrade is not finalized") {
			t.Errorf("%s does not say what it lacks: %s", command, warnings)
		}
	}

	restartWith(t, c.Nodes[2], thisRelease)
	cli(t, a, 0, "upgrade", "finalize")
	wantVersion(t, version.Latest, c.Nodes...)
	awaitEvents(t, a, fmt.Sprint("upgrade the cluster version is raised from 4 to ", version.Latest))
	wantFromB(true)
}
