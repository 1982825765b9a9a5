//go:build apps

package apps

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

func python(args ...string) []string { return append([]string{"python"}, args...) }

func startReady(t *testing.T, addr string, args []string) (*program, *ledger) {
	jobs := newLedger()
	p := start(t, addr, jobs, args...)
	jobs.await(t, "the program is ready", func(n totals) bool { return n.ready == 1 })
	return p, jobs
}

// These have no run on Redis 7.2, which they refuse.
func TestClientSideCaches(t *testing.T) {
	c := startCluster(t)
	for name, args := range map[string][]string{"redis-py": python("redis_py_cache.py"), "Jedis": java("JedisCacheApp")} {
		t.Run(name, func(t *testing.T) { script(args...)(t, c.Nodes[0].Client, c.Nodes[1].Client) })
	}
}

func TestPortalocker(t *testing.T) {
	c := startCluster(t)
	a, b := c.Nodes[0], c.Nodes[1]
	startReady(t, a.Client, python("portalocker_app.py", "hold"))
	rival, _ := startReady(t, b.Client, python("portalocker_app.py", "try"))
	must(t, a.Pause())
	fmt.Fprintln(rival.input)
	rival.wait(t)
	must(t, a.Kill())
	startReady(t, b.Client, python("portalocker_app.py", "hold"))
}

const strictCluster = "SHARDKV_CLIENT_STRICT_CLUSTER=true"

func TestStrictClusterCounts(t *testing.T) {
	for name, redirect := range map[string]bool{"forward": false, "redirect": true} {
		t.Run(name, func(t *testing.T) {
			c := startPlanned(t, redirect, strictCluster)
			must(t, c.Nodes[3].Start())
			awaitRest(t, c)
			if redirect {
				awaitSpreadLeaders(t, c)
			}
			start(t, c.Nodes[0].Client, nil, python("glide_app.py", "1000")...).wait(t)
			start(t, c.Nodes[0].Client, nil, append(java("LettuceCountApp"), "1000")...).wait(t)
			if !redirect { // Vert.x asks a master once for each of its ranges.
				start(t, c.Nodes[0].Client, nil, append(java("VertxCountApp"), "1000")...).wait(t)
			}
			for _, n := range c.Nodes {
				if stats := awaitReply(t, n.Client, "Errorstats", "INFO", "errorstats"); strings.Contains(stats, "MOVED") {
					t.Errorf("%s has redirected a client:\n%s", n.Name, stats)
				}
			}
		})
	}
}

// awaitSpreadLeaders waits until every node knows different leaders for the two groups.
func awaitSpreadLeaders(t *testing.T, c *harness.Cluster) {
	for _, n := range c.Nodes {
		awaitReply(t, n.Client, "cluster_size:2", "CLUSTER", "INFO")
	}
}

// goThroughChangesStrictly adds a kill, after which each program must work again.
func goThroughChangesStrictly(t *testing.T, redirect bool, allowed errorKinds) {
	c := startPlanned(t, redirect, strictCluster)
	f := fleet{}
	f.addClusterClients(t, c.Nodes[0].Client)
	glide, jobs := startReady(t, c.Nodes[0].Client, python("glide_app.py"))
	f["cluster GLIDE"] = &deployment{jobs: jobs, producers: []*program{glide}}
	f.errorsDuring(t, func() {})

	victim := busiest(t, c.Nodes[:3])
	must(t, victim.Kill())
	// node-redis reloads the slot map only after -MOVED, so it waits for the node to return.
	others := maps.Clone(f)
	maps.DeleteFunc(others, func(name string, _ *deployment) bool { return strings.Contains(name, "node-redis") })
	t.Logf("errors after the kill: %q", others.errorsDuring(t, func() {}))
	must(t, victim.Start())
	awaitRest(t, c)
	f.errorsDuring(t, func() { <-time.After(restartPause) })

	f.goThroughChanges(t, c, allowed)
}
