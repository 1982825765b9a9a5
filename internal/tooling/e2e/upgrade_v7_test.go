//go:build e2e

package e2e

import (
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
)

// After the upgrade, a standby takes over from the points that both releases have saved.
func TestUpgradeRollingFromVersion7(t *testing.T) {
	t.Parallel()
	c := clusterOf(t, seventhRelease(t), 1, 2, 3)
	east := c.Nodes[0]
	dir, sameKeys := rollWithPoints(t, c, version.V7)

	west := emptyNode(t, 16, 1)
	wantStandby(t, west, 0, "is a standby", "demote")
	runFollowerOf(t, thisRelease, east.HTTP, dir)
	runFollowerOf(t, thisRelease, west.HTTP, dir)
	awaitStandbyPoint(t, west)
	for _, n := range c.Nodes {
		wantPrinted(t, n, "[1]", "ONCE id 1 INCR orders")
	}
	wantStandby(t, east, 0, "is a standby at", "demote")
	wantStandby(t, west, 0, "with all writes", "promote", dir)
	sameKeys(west)
	wantPrinted(t, west, "[2 2]", "ONCE id 2 INCR orders", "ONCE id 2 INCR orders")

	wantClosedToClients(t, c.Nodes[1])
	awaitStandbyPoint(t, east)
	wantStandby(t, east, 0, "equals the point", "check", dir)
}

// A balancer passes the command line's questions to this release, and its records to the old one.
func TestUpgradeRestoresThroughABalancer(t *testing.T) {
	t.Parallel()
	const fields = 3000 // several records
	c := startShape(t, 4, 1, 1, harness.Spec{Name: "old", Ctrler: true, Groups: []int{1}, Bin: seventhRelease(t)}, harness.Spec{Name: "gateway"})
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
