//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

func wantMatch(t *testing.T, text string, patterns ...string) {
	t.Helper()
	for _, p := range patterns {
		if !regexp.MustCompile(p).MatchString(text) {
			t.Errorf("no %q in:\n%s", p, text)
		}
	}
}

// TestDeadGroupLeaves: taking a dead group out of the config does not hide the outage.
func TestDeadGroupLeaves(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "b", Groups: []int{2}}, harness.Spec{Name: "c"})
	must(t, c.Start())
	must(t, c.AwaitServing(3*formBound))
	a, b, gateway := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	client := dial(t, a)
	outage := func() {
		t.Helper()
		wantMatch(t, client.ClusterInfo(t.Context()).Val(), "cluster_state:fail", "cluster_slots_fail:8192")
		wantMatch(t, cli(t, a, 3, "status", "--check"), "group 2 has no leader: its 8 shards are not served", `NONE +\? +\d +\? +\? +- `)
		wantMatch(t, cli(t, a, 0, "shards"), `\? +\? +UNSERVED`)
	}
	must(t, b.Kill())
	outage()
	wantMatch(t, cli(t, a, 0, "group", "leave", "2", "--dry-run"), `total +\? +\?`)

	must(t, gateway.Kill())
	must(t, gateway.Start())
	must(t, harness.Await(leaderBound, func(ctx context.Context) error { return gateway.Get(ctx, "/v1/config", new(any)) }))
	if all, own := httpStatus(t, gateway, "/readyz", ""), httpStatus(t, gateway, "/readyz?scope=node", ""); all != 503 || own != 200 {
		t.Errorf("readyz: %d, with scope=node: %d", all, own)
	}
	if got := httpStatus(t, a, "/readyz?scope=node", ""); got != http.StatusOK {
		t.Errorf("readyz of a node with replicas: %d", got)
	}

	cli(t, a, 0, "group", "leave", "2")
	outage()

	must(t, b.Start())
	must(t, c.AwaitServing(leaderBound))
	must(t, b.Kill()) // it has handed over everything
	cli(t, a, 0, "status", "--check")
	wantMatch(t, client.ClusterInfo(t.Context()).Val(), "cluster_state:ok")
}

// TestUnprotectedNode: status names a node without a password, and browsers reach
// that node only under its own names. Its group lacks a node, so it is not ready.
func TestUnprotectedNode(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 2},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}, Extra: "[client]\npassword = \"secret\"\n"},
		harness.Spec{Name: "b", Groups: []int{1, 2}, Extra: "[http]\nallowed_hosts = [\"kv.example\"]\n"})
	must(t, c.Start())
	b := c.Nodes[1]
	must(t, harness.Await(leaderBound, func(context.Context) error {
		if out, _, status := b.CLI(cliBound, "status", "--check"); status != 3 || !strings.Contains(out, "! b has no client.password") {
			return fmt.Errorf("exit status %d:\n%s", status, out)
		}
		return nil
	}))
	if got := httpStatus(t, b, "/readyz?scope=node", ""); got != http.StatusServiceUnavailable {
		t.Errorf("readyz with a replica that is not open: %d", got)
	}
	for host, want := range map[string]int{"b": 200, "kv.example": 200, "other.example": 403} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+b.HTTP+"/v1/node", nil)
		must(t, err)
		req.Host = host
		req.Header.Set("Origin", "http://"+host)
		resp, err := http.DefaultClient.Do(req)
		must(t, err)
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("Host %s: %d, want %d", host, resp.StatusCode, want)
		}
	}
}

// TestSizesOfAFreshShard moves 200 MB just after they were written, and restarts the
// leaders of both groups on the way.
func TestSizesOfAFreshShard(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const keys, valueSize = 4000, 50_000
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1, 2}, Extra: "[migration]\npull_rate = \"20MiB/s\"\n"})
	must(t, c.Start())
	must(t, c.AwaitServing(3*formBound))
	a := c.Nodes[0]
	client, value := dial(t, a), strings.Repeat("v", valueSize)
	for i := 0; i < keys; i += 20 {
		var pairs []string
		for k := range 20 {
			pairs = append(pairs, fmt.Sprint("{k}", i+k), value)
		}
		must(t, client.MSet(t.Context(), pairs).Err())
	}
	known := map[string]int{}
	check := func(what string, bytes int64, unknown bool) {
		t.Helper()
		if unknown {
			what += " unknown"
		} else if math.Abs(float64(bytes)/(keys*valueSize)-1) > 0.2 {
			t.Fatalf("%s: %d bytes", what, bytes)
		}
		known[what]++
	}
	at := cliJSON[api.Location](t, a, "locate", "{k}")
	move := []string{"group", "move", strconv.Itoa(at.Shard), fmt.Sprint(3 - at.GID)}
	planned := cliJSON[api.Changed](t, a, append(move, "--dry-run")...).Moves[0]
	check("dry run", planned.Bytes, planned.SizeUnknown)
	row := cliJSON[[]api.Shard](t, a, "shards")[at.Shard]
	check("shards", row.Bytes, row.SizeUnknown)
	donor := cliJSON[api.Status](t, a, "status").Groups[at.GID-1]
	check("status", donor.Bytes, donor.SizeUnknown)

	cli(t, a, 0, move...)
	var beforeRestart int64
	must(t, harness.Await(90*time.Second, func(ctx context.Context) error {
		s, err := a.Status(ctx)
		if err != nil {
			return err
		}
		for _, m := range s.Migrations {
			check("migrations", m.BytesTotal, m.SizeUnknown)
			if m.State == "pulling" && m.BytesTotal > 0 && m.Bytes >= m.BytesTotal || !m.ProgressUnknown && m.Bytes < beforeRestart*8/10 {
				t.Fatalf("%+v, with %d bytes before the restart", m, beforeRestart)
			}
			if beforeRestart == 0 && m.Bytes > keys*valueSize/3 {
				beforeRestart = m.Bytes
				must(t, a.Kill())
				must(t, a.Start())
			}
		}
		if beforeRestart == 0 || len(s.Migrations) > 0 || len(s.Problems) > 0 || s.Groups[2-at.GID].SizeUnknown {
			return fmt.Errorf("not moved and counted yet: %+v", s)
		}
		check("new owner", s.Groups[2-at.GID].Bytes, false)
		return nil
	}))
	t.Log(known)
}
