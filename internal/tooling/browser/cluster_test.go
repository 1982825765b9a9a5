//go:build browser

package browser

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

const (
	markupKey = "<img src=x onerror=alert(1)>"
	password  = "pässword"
	settings  = `
[migration]
pull_rate = "1MiB/s"
[[users]]
name      = "app"
passwords = ["app"]
access    = "read"
keys      = ["app:*"]
`
)

func startCluster(t *testing.T) *harness.Cluster {
	specs := harness.Three(1, 2)
	for i := range specs {
		specs[i].Name, specs[i].Extra = "host-"+specs[i].Name, settings
	}
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 256, CtrlerReplicas: 3, GroupReplicas: 3, Password: password}, specs...)
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	must(t, c.Start())
	must(t, harness.Await(bound, func(ctx context.Context) error {
		var config api.Config
		if err := c.Nodes[0].Get(ctx, "/v1/config", &config); len(config.Groups) < 2 {
			return fmt.Errorf("not both groups have joined (%v)", err)
		}
		return nil
	}))
	must(t, c.AwaitServing(bound))
	return c
}

// startLoad sends a light load until the test ends. It ignores errors, since nodes are killed.
func startLoad(t *testing.T, n *harness.Node) *redis.Client {
	ctx, client := t.Context(), redis.NewClient(&redis.Options{Addr: n.Client, Password: password, ReadTimeout: bound})
	var wg sync.WaitGroup
	t.Cleanup(func() { client.Close(); wg.Wait() })
	wg.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			pipe := client.Pipeline()
			for _, key := range []string{markupKey, markupKey, "app:flags", "bytes\xff\n"} {
				pipe.Get(ctx, key)
			}
			pipe.Set(ctx, "user:"+rand.Text(), "value", 0)
			pipe.Exec(ctx)
		}
	})
	return client
}

// TestRealCluster follows three processes from health through a move to their end.
func TestRealCluster(t *testing.T) {
	c := startCluster(t)
	client := startLoad(t, c.Nodes[1])
	p := open(t, "http://"+c.Nodes[0].HTTP)
	checkUsers(p)
	checkKeys(p, c)
	p.see("health", "Healthy")
	if _, stderr, status := c.Nodes[0].CLI(bound, "cache", "set", "1", "--size", "2MiB"); status != 0 {
		t.Fatal(stderr)
	}
	p.see("caches", `1\s+any key\s+2.0 MiB\s+0 B`)
	if _, stderr, status := c.Nodes[0].CLI(bound, "feed", "create", "<i>changes", "--match", "<b>*", "--db", "2"); status != 0 {
		t.Fatal(stderr)
	}
	p.see("feeds", `<i>changes\s+2\s+<b>\*`)
	p.shots("healthy")
	checkMove(p, c, client)

	must(t, c.Nodes[2].Kill())
	p.see("problems", "shardkv node remove host-c")
	p.see("hosts", `^host-c\s+down`)
	p.see("hosts", `iB used, [\d.]+ .iB free`)
	p.shot("degraded")
	client.Close()
	must(t, c.Nodes[1].Kill())
	p.see("totals", "0 of 256")
	p.see("problems", "group 1 has no leader")
	p.see("location", "not served")
	p.see("throughput", `[1-9]\d+/s\s+0\s`) // The scale still fits the traffic of the dead host.
	p.shots("broken")

	must(t, c.Nodes[0].Pause())
	p.see("offline", "host-a is not answering")
	p.shot("offline")
	must(t, c.Nodes[0].Resume())
	p.see("offline", "^$")
	p.await(`performance.getEntriesByType("resource").filter(r => !r.name.startsWith(origin + "/")).length`, "^0$")
}

func checkUsers(p page) {
	p.signIn("", "wrong")
	p.see("sign-in", "Wrong user or password")
	p.shot("sign-in")
	p.signIn("app", "app")
	p.see("hotkeys", "app:flags")
	if strings.Contains(p.eval("document.body.textContent"), markupKey) {
		p.t.Error("a user sees a key that it may not read")
	}
	p.click("#sign-out")
	p.signIn("", password)
}

func checkKeys(p page, c *harness.Cluster) {
	p.see("hotkeys", regexp.QuoteMeta(markupKey))
	p.see("hotkeys", regexp.QuoteMeta(`bytes\xff\x0a`))
	p.enter("key", markupKey+"\r")
	p.see("location", fmt.Sprintf(`Shard\s+%d\s`, shard.Of([]byte(markupKey), c.Shards)))
	p.await(`document.querySelectorAll("main img").length`, "^0$")
	p.see("throughput", "reads [1-9]")
	p.see("latency", `p99 \d`)
}

func checkMove(p page, c *harness.Cluster, client *redis.Client) {
	t, value := p.t, make([]byte, 128<<10)
	for i := range 96 {
		rand.Read(value)
		must(t, client.Set(t.Context(), fmt.Sprint("{big}", i), value, 0).Err())
	}
	var at api.Location
	must(t, c.Nodes[0].Get(t.Context(), "/v1/locate?key=big", &at))
	p.enter("key", "big\r")
	p.see("shard-detail", `1\d\.\d MiB`)
	if _, stderr, status := c.Nodes[0].CLI(bound, "group", "move", fmt.Sprint(at.Shard), fmt.Sprint(3-at.GID)); status != 0 {
		t.Fatal(stderr)
	}
	const picture = `document.getElementById("map").toDataURL()`
	p.see("moves", `\s[1-4]?\d%`)
	before := p.eval(picture)
	p.see("moves", `\s[5-9]\d%`)
	if p.eval(picture) == before {
		t.Error("the map does not show the progress")
	}
	p.shot("moving")
	p.see("moves", "^$")
	p.see("shard-detail", fmt.Sprintf("Shard %d · group %d", at.Shard, 3-at.GID))
}

func TestClusterThatHasNotFormed(t *testing.T) {
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Three(1)...)
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	must(t, c.Start(c.Nodes[0]))
	must(t, harness.Await(bound, func(ctx context.Context) error { return c.Nodes[0].Get(ctx, "/v1/node", new(api.Node)) }))
	p := open(t, "http://"+c.Nodes[0].HTTP)
	p.see("problems", "the cluster has not formed")
	p.see("legend", "no owner")
	p.shot("unformed")
}

// TestPlan shows zones and a plan, with names that look like markup.
func TestPlan(t *testing.T) {
	specs := harness.Automatic(4)
	specs[3].Name, specs[3].Zone = "<b>d", markupKey
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3, MinGroups: 3}, specs...)
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	rebalance := func(verb string) {
		if _, stderr, status := c.Nodes[0].CLI(bound, "rebalance", verb); status != 0 {
			t.Fatal(stderr)
		}
	}
	must(t, c.Start(c.Nodes[:3]...))
	must(t, c.AwaitServing(bound))
	rebalance("pause")
	must(t, c.Start(c.Nodes[3]))
	p := open(t, "http://"+c.Nodes[0].HTTP)
	p.see("hosts", regexp.QuoteMeta("zone "+markupKey))
	p.see("plan", `create group 1004 on <b>d.*4 automatic hosts should run 4 groups\s+waiting: rebalancing is paused`)
	p.see("warnings", "shardkv rebalance resume")
	p.await(`document.querySelectorAll("main img, main b").length`, "^0$")
	p.shots("plan")
	rebalance("resume")
	p.see("groups", "1004")
	p.see("plan", "^$")
}

// The port has a password but no TLS.
func TestUnprotectedPortIsShown(t *testing.T) {
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1, Password: password},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	n := c.Nodes[0]
	n.Env = []string{"SHARDKV_LISTEN_CLIENT=" + strings.Replace(n.Client, n.Host, "0.0.0.0", 1), "SHARDKV_ADVERTISE_CLIENT=" + n.Client}
	must(t, c.Start())
	must(t, c.AwaitServing(bound))
	p := open(t, "http://"+n.HTTP)
	p.signIn("", password)
	p.see("warnings", `a has ports that are unprotected beyond loopback \(client\)\s+set tls.client`)
}
