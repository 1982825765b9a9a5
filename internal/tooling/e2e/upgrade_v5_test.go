//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
)

// writeVersion5 stores what is new in cluster version 5, beside what version 4 has.
// It returns the commands that read it all.
func writeVersion5(t *testing.T, n *harness.Node) (reads []string) {
	repliesTo(t, n, "SELECT 254", "SET flushed v", "FLUSHDB")
	reads = writeVersion4(t, n)
	for _, db := range []string{"16", "254"} {
		repliesTo(t, n, "SELECT "+db, "HSETEX h NX EX 9000 FIELDS 1 f "+db, "XADD s 1 f v", "XADD s 2 f v", "XADD s 3 f v",
			"XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >", "XACKDEL s g ACKED IDS 1 1", "XDELEX s DELREF IDS 1 2")
		reads = append(reads, "SELECT "+db, "HGETALL h", "HPEXPIRETIME h FIELDS 1 f", "XRANGE s - +", "XPENDING s g", "DBSIZE")
	}
	// The default families of a later version would look for these in one shard.
	for _, key := range append(queueKeys("rq:job"), queueKeys("dramatiq:default")...) {
		repliesTo(t, n, "SELECT 17", "SET "+key+" job")
		reads = append(reads, "SELECT 17", "GET "+key)
	}
	return reads
}

func TestUpgradeRollingFromVersion5(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := clusterOf(t, fifthRelease(t), 1, 2, 3)
	a := c.Nodes[0]
	repliesTo(t, a, "ACL SETUSER app on >password ~app:* %R~shared:* &news +@all -@dangerous", "ACL SETUSER former", "ACL DELUSER former")
	sameUsers := keepsReplies(t, a, []string{"ACL LIST"})
	rollAndFinalize(t, c, version.V5, keepsReplies(t, a, writeVersion5(t, a)))
	for _, n := range c.Nodes {
		sameUsers(n)
	}
}

// A node without replicas sends the calls that are new in version 5 to a leader of the other release.
func TestUpgradeMixedCallsOfVersion5(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShape(t, 4, 1, 1,
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}, Bin: fifthRelease(t)}, harness.Spec{Name: "gateway", Bin: fifthRelease(t)})
	a, gateway := c.Nodes[0], c.Nodes[1]
	for round, bins := range [][2]string{{fifthRelease(t), thisRelease}, {thisRelease, fifthRelease(t)}} {
		restartWith(t, gateway, bins[1])
		restartWith(t, a, bins[0])
		awaitCheck(t, gateway)
		wantVersion(t, version.V5, c.Nodes...)
		user := fmt.Sprint("user", round)
		repliesTo(t, gateway, "FLUSHALL", "ACL SETUSER "+user+" on >password ~counter +@all")
		client := openSession(t, gateway).want("AUTH "+user+" password", "+OK").want("SELECT 200", "+OK")
		for i := range 20 {
			client.want(`EVAL "return redis.call('INCR', KEYS[1])" 1 counter`, fmt.Sprint(":", i+1, "\r"))
		}
		if ran, err := a.Metric(t.Context(), transactions); ran == 0 {
			t.Errorf("round %d: no script was forwarded: %v", round, err)
		}
		openSession(t, a).want("AUTH "+user+" password", "+OK").want("GET forbidden", "-NOPERM")
		for text, answer := range map[string]string{
			"counter":   cli(t, gateway, 0, "space"),
			"FLUSHALL":  cli(t, a, 0, "events"),
			user:        cli(t, a, 0, "clients"),
			"forbidden": fmt.Sprint(do(t, gateway, "ACL", "LOG")),
		} {
			if !strings.Contains(answer, text) {
				t.Errorf("round %d: want %q in %s", round, text, answer)
			}
		}
		repliesTo(t, a, "ACL DELUSER "+user)
		client.wantClosed()
	}
}
