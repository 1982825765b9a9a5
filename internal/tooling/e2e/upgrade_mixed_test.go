//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/harness"
)

// bothWays returns the last release and this one, in each order.
func bothWays(t *testing.T) [][2]string {
	return [][2]string{{lastRelease(t), thisRelease}, {thisRelease, lastRelease(t)}}
}

// TestUpgradeSnapshots has each release install a snapshot of the other.
func TestUpgradeSnapshots(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for _, bins := range bothWays(t) {
		c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Three(1)...)
		a, last := c.Nodes[0], c.Nodes[2]
		a.Bin, c.Nodes[1].Bin, last.Bin = bins[0], bins[0], bins[1]
		must(t, c.Start())
		awaitCheck(t, a)
		must(t, last.Kill())
		must(t, last.Wipe())
		leader(t, c, 1)
		client := dial(t, a)
		for i := range 200 { // More than the log keeps.
			must(t, client.Set(t.Context(), fmt.Sprint("k", i%5), strings.Repeat("x", 900_000+i), time.Hour).Err())
		}
		restartWith(t, last, last.Bin)
		if n, err := last.Metric(t.Context(), `shardkv_raft_snapshot_received_bytes_total{group="1"}`); n == 0 {
			t.Errorf("no snapshot was installed: %v", err)
		}
		replicasEqual(t, a)
		must(t, c.Close())
	}
}

// TestUpgradeFinishesOpenIntents kills the cluster in the middle of a transaction, and has
// the other release finish it.
func TestUpgradeFinishesOpenIntents(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	failing, err := harness.FailpointBinary()
	must(t, err)
	c, unchanged := typedCluster(t, lastRelease(t), 1, 2)
	hosts := c.Nodes[:3:3]
	from := versionAt(t, hosts[0])
	for _, step := range []struct {
		point, next string
		want        int64 // how often the transaction takes effect
	}{{"txn.apply.before", thisRelease, 1}, {"txn.commit.before", lastRelease(t), 0}} {
		gateway, err := c.Add(harness.Spec{Name: step.point, Bin: failing, Env: []string{"SHARDKV_FAILPOINTS=" + step.point + "=kill"}})
		must(t, err)
		must(t, gateway.Start())
		must(t, c.AwaitServing(leaderBound))
		var pushes [][]string
		for i := range 20 {
			pushes = append(pushes, []string{"RPUSH", fmt.Sprint(i, step.point), "x"})
		}
		execUntilKilled(t, gateway, pushes)
		for _, n := range hosts {
			must(t, n.Kill())
		}
		for _, n := range hosts {
			n.Bin = step.next
			must(t, n.Start())
		}
		must(t, c.AwaitServing(leaderBound))
		conn := harness.Client{Addr: hosts[0].Client}
		defer conn.Close()
		for _, push := range pushes {
			if got, _, err := conn.Retry(leaderBound+lockTimeout, "LLEN", push[1]); got != step.want {
				t.Fatalf("LLEN %s: %v, %v; want %d", push[1], got, err, step.want)
			}
		}
		must(t, harness.Await(lockTimeout, func(ctx context.Context) error {
			if n, err := recoveredRecords(ctx, c); n == 0 {
				return fmt.Errorf("no record was open after the restart: %v", err)
			}
			return nil
		}))
		unchanged(hosts[0])
	}
	wantVersion(t, from, hosts...)
	replicasEqual(t, hosts[0])
}

// A node without replicas sends its calls to the leaders of the other release.
func TestUpgradeMixedCalls(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShape(t, 4, 1, 2,
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1, 2}, Bin: lastRelease(t)}, harness.Spec{Name: "gateway", Bin: lastRelease(t)})
	a, gateway := c.Nodes[0], c.Nodes[1]
	for round, bins := range bothWays(t) {
		restartWith(t, gateway, bins[1])
		restartWith(t, a, bins[0])
		awaitCheck(t, gateway)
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

		openSession(t, gateway).want("FLUSHALL", "+OK").want("MSET a 1 b 2 c 3 d 4 e 5", "+OK").want("DEL a b c", ":3")
		if keys := fmt.Sprint(do(t, gateway, "KEYS", "[a-d]")); keys != "[d]" {
			t.Errorf("KEYS finds %s", keys)
		}
		cli(t, gateway, 0, "cache", "set", "1", "--size", "1MiB")
		overfillCache(t, gateway, 1)
		cli(t, gateway, 0, "cache", "unset", "1")
		wantCallsAnswered(t, gateway, a)
		wantCallsAnswered(t, a, gateway)
	}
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

// A balancer passes the command line's questions to this release, and its records to the old one.
func TestUpgradeRestoresThroughABalancer(t *testing.T) {
	t.Parallel()
	const fields = 3000 // several records
	c := startShape(t, 4, 1, 1, harness.Spec{Name: "old", Ctrler: true, Groups: []int{1}, Bin: lastRelease(t)}, harness.Spec{Name: "gateway"})
	old, gateway, dir := c.Nodes[0], c.Nodes[1], t.TempDir()
	repliesTo(t, old, "CONFIG SET notify-keyspace-events Ex")
	args := []any{"HSETEX", "hash", "EX", 110, "FIELDS", fields} // so soon that a later record may have to begin the hash
	for field := range fields {
		args = append(args, field, "v")
	}
	must(t, dial(t, old).Do(t.Context(), args...).Err())
	wantBackup(t, gateway, 0, "", "create", dir)
	repliesTo(t, old, "FLUSHALL")

	balancer := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		node := gateway
		if r.In.URL.Path == backup.PathLoad || r.In.URL.Path == backup.PathSettings {
			node = old
		}
		r.SetURL(&url.URL{Scheme: "http", Host: node.HTTP})
	}})
	defer balancer.Close()
	front := &harness.Node{HTTP: balancer.Listener.Addr().String()}
	wantBackup(t, front, 0, "restored", "restore", dir, "--settings")
	wantPrinted(t, old, fmt.Sprint([]int{fields}), "HLEN hash")
}
