//go:build browser

package browser

import (
	"context"
	"fmt"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"shardkv/internal/adminapi"
	"shardkv/internal/standby"
	"shardkv/internal/tooling/apitest"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// awaitStatus waits until the output of `shardkv status` matches a pattern.
func awaitStatus(t *testing.T, n *harness.Node, pattern string) {
	t.Helper()
	must(t, harness.Await(bound, func(context.Context) error {
		if stdout, stderr, _ := n.CLI(bound, "status"); !regexp.MustCompile(pattern).MatchString(stdout) {
			return fmt.Errorf("status says %s%s, want %s", stdout, stderr, pattern)
		}
		return nil
	}))
}

func TestDeadGateway(t *testing.T) {
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "door"})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	must(t, c.Start())
	must(t, c.AwaitServing(bound))
	p := open(t, "http://"+c.Nodes[0].HTTP)
	p.see("totals", `Hosts up\s+2\s`)
	must(t, c.Nodes[1].Kill())
	p.see("warnings", `the gateway door does not answer\s+start it; .*shardkv node remove door`)
	p.shot("gateway")
	awaitStatus(t, c.Nodes[0], "warning: the gateway door does not answer")
	if _, stderr, status := c.Nodes[0].CLI(bound, "node", "remove", "door"); status != 0 {
		t.Fatal(stderr)
	}
	p.await(`document.getElementById("warnings").textContent.includes("door")`, "false")
}

func TestStandbyWithoutMajority(t *testing.T) {
	c := startCluster(t)
	if _, stderr, status := c.Nodes[0].CLI(bound, "standby", "demote", "--discard"); status != 0 {
		t.Fatal(stderr)
	}
	p := open(t, "http://"+c.Nodes[0].HTTP)
	p.signIn("", password)
	p.see("source", "standby without a whole point")
	p.see("totals", `Shards ready\s+256`)
	p.enter("key", "a\r")
	p.see("location", `State\s+closed`)
	p.openTab("keys")
	p.enter("pattern", "a\r")
	p.see("value", "^Th.* standby")
	p.shot("standby-key")
	p.openTab("cluster")

	must(t, c.Nodes[1].Kill())
	must(t, c.Nodes[2].Kill())
	p.see("source", "standby, point unknown")
	p.see("health", `^Standby, \d+ problems$`)
	p.shot("standby-broken")
	awaitStatus(t, c.Nodes[0], "point unknown")
}

// busyStandby is a made-up standby that is far behind, and whose leaders are counting their keys again.
type busyStandby struct{ large }

func (b busyStandby) Status(ctx context.Context) api.Status {
	s := b.large.Status(ctx)
	s.Standby = &standby.Status{Point: "2030-01-02T03:04:05.000Z", LagSeconds: 9000}
	s.Feeds = []adminapi.Feed{{ID: 1, Key: "changes", Match: []string{"*"}, StreamDB: new(0), LagSeconds: 600}}
	s.Groups[0].SizeUnknown = true
	return s
}

// longKey is longer than the names that lists show whole.
var longKey = strings.Repeat("tenant:", 60) + "end"

func (b busyStandby) Traffic(ctx context.Context, history bool) api.Traffic {
	t := b.large.Traffic(ctx, history)
	t.Keys[0].Key = "tenant:0123456789:session:0123456789abcdef0123456789abcdef"
	t.Keys[1].Key = longKey
	return t
}

func TestFiguresAndNames(t *testing.T) {
	c := busyStandby{large{apitest.New()}}
	server := httptest.NewServer(api.Handler(api.Options{Cluster: c, Monitor: c}))
	t.Cleanup(server.Close)
	p := open(t, server.URL)
	p.see("health", `^Standby, \d+ problems?$`)
	p.see("source", `standby, 2\.5 h behind`)
	p.see("feeds", `10 min`)
	p.see("totals", `Keys\s+~642M\s+Data\s+~144\.0 GiB`)
	p.see("groups", `(?s)kv-2 lag 0\s+1,024\s+~40\.1M\s+~9\.0 GiB`)
	p.shot("standby")

	p.do(chromedp.EmulateViewport(390, 800))
	p.see("hotkeys", "tenant…")
	p.click(`#hotkeys [data-key="1"]`)
	p.see("hotkeys", longKey)
	p.await(`[...document.querySelectorAll("#hotkeys .key")].some(key => key.scrollWidth > key.clientWidth)`, "false")
	p.shot("hotkeys-narrow")
}
