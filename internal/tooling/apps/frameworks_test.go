//go:build apps

package apps

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"shardkv/internal/tooling/harness"
)

var dramatiq = queue{name: "Dramatiq", worker: "python dramatiq_app.py work", client: "python dramatiq_app.py"}

// frameworks run a scenario if they get a second address, and otherwise a job for each line of input.
var frameworks = map[string][]string{
	"Spring":       java("SpringApp"),
	"Lettuce":      java("LettuceApp"),
	"Jedis":        java("JedisApp"),
	"Redisson":     java("RedissonApp"),
	"django-redis": {"python", "django_redis_app.py"},
}

// java returns the command line of a class in testdata/java, with options that let many JVMs share a host.
func java(class string) []string {
	built := filepath.Join(os.Getenv("SHARDKV_APPS"), "java", "target")
	return []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx128m", "-cp", built + "/classes:" + built + "/dependency/*", "apps." + class}
}

// eachSize runs a test on three hosts, which have one group, and on four, which have several.
func eachSize(t *testing.T, test func(*testing.T, *harness.Cluster)) {
	for _, hosts := range []int{3, 4} {
		t.Run(fmt.Sprint(hosts, "hosts"), func(t *testing.T) {
			c := startWithSentinelPorts(t, hosts)
			test(t, c)
			admin(t, c.Nodes[0], "verify")
		})
	}
}

func startWithSentinelPorts(t *testing.T, hosts int) *harness.Cluster {
	c := clusterOf(t, harness.Automatic(hosts))
	c.Shards = 16
	c.RebalanceAfter = "1s"
	for _, n := range c.Nodes {
		must(t, n.AddSentinelPort())
	}
	must(t, c.Start())
	awaitRest(t, c)
	return c
}

func frameworkScenarios() map[string]scenario {
	all := map[string]scenario{dramatiq.name: dramatiq.scenario}
	for name, args := range frameworks {
		all[name] = script(args...)
	}
	return all
}

// TestFrameworksByAddress judges error replies as TestScenarios does.
func TestFrameworksByAddress(t *testing.T) {
	all := frameworkScenarios()
	redis := startRedis(t)
	expected := map[string]map[failure]bool{}
	for name, s := range all {
		t.Run("redis/"+name, func(t *testing.T) { expected[name] = s.errorReplies(t, redis, redis) })
	}
	eachSize(t, func(t *testing.T, c *harness.Cluster) {
		for name, s := range all {
			t.Run(name, func(t *testing.T) {
				for f := range s.errorReplies(t, c.Nodes[0].Client, c.Nodes[1].Client) {
					if !expected[name][f] {
						t.Errorf("%s got -%s, but not from Redis", f.command, f.code)
					}
				}
			})
		}
	})
}

// closedInJava adds to closedConnection. MasterReplica cancels the commands of a connection that it gives up.
// Redisson lets them time out instead, and Netty prints a closed channel with "!" between its addresses.
var closedInJava = regexp.MustCompile(`Connection (reset|closed)|Unexpected end of stream|CancellationException|RedisResponseTimeoutException.* L:\S+ ! R:`)

// TestFrameworksBySentinel takes all programs at once through a kill of their master and a rolling restart.
// None may read a wrong value. In the restart, a command may fail only because its connection closes, as on Redis.
func TestFrameworksBySentinel(t *testing.T) {
	t.Run("redis", func(t *testing.T) {
		r := startWatchedRedis(t)
		f, worker := startFrameworks(t, r.sentinels)
		replaceDramatiqWorker(t, f[dramatiq.name], worker) // This comes first, since a failover of Redis may lose jobs.
		r.killMaster(func() { awaitNewJobs(t, "killed", f) })
		inKill := f.errorsDuring(t, func() {})
		inRestart := f.errorsDuring(t, r.restartServers)
		for name, errs := range f.errorsDuring(t, r.restartSentinels) {
			t.Logf("%s: %d errors in the kill; in the restart %q", name, len(inKill[name]), kindsOf(append(errs, inRestart[name]...)))
		}
	})
	eachSize(t, func(t *testing.T, c *harness.Cluster) {
		var sentinels []string
		for _, n := range c.Nodes {
			sentinels = append(sentinels, n.Sentinel)
		}
		f, worker := startFrameworks(t, sentinels)
		inKill := f.killMaster(t, c)
		inRestart := f.errorsDuring(t, func() { restartInTurn(t, c) })
		for name := range f {
			t.Logf("%s: errors in the kill %q, in the restart %q", name, kindsOf(inKill[name]), inRestart[name])
			if strings.Contains(fmt.Sprint(inKill[name], inRestart[name]), "AssertionError") {
				t.Errorf("%s has read a wrong value", name)
			}
			for _, text := range inRestart[name] {
				if !closedConnection.MatchString(text) && !closedInJava.MatchString(text) {
					t.Errorf("%s in the restart: %s", name, text)
				}
			}
		}
		f["Redisson"].jobs.await(t, "Redisson loses at most the pop that met the kill", func(n totals) bool { return n.missing <= 1 })
		replaceDramatiqWorker(t, f[dramatiq.name], worker)
	})
}

// startFrameworks returns the running programs, and Dramatiq's worker.
func startFrameworks(t *testing.T, sentinels []string) (f fleet, worker *program) {
	t.Setenv("SENTINELS", strings.Join(sentinels, ","))
	f = fleet{dramatiq.name: deployOne(t, strings.Fields(dramatiq.client+" produce"))}
	worker = start(t, "", f[dramatiq.name].jobs, strings.Fields(dramatiq.worker)...)
	for name, args := range frameworks {
		f[name] = deployOne(t, args)
	}
	for name, d := range f {
		d.jobs.await(t, name+" starts", func(n totals) bool { return n.ready > 0 })
	}
	awaitNewJobs(t, "healthy", f)
	return f, worker
}

func deployOne(t *testing.T, args []string) *deployment {
	jobs := newLedger()
	return &deployment{jobs: jobs, producers: []*program{start(t, "mymaster", jobs, args...)}}
}

// killMaster restarts the node once all programs work without it, and returns the errors that each saw.
func (f fleet) killMaster(t *testing.T, c *harness.Cluster) map[string][]string {
	info := awaitReply(t, c.Nodes[0].Sentinel, "status=ok", "INFO", "sentinel")
	master := c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return strings.Contains(info, n.Client+",") })]
	for _, d := range f {
		d.submit(t)
	}
	must(t, master.Kill())
	awaitNewJobs(t, "killed", f)
	return f.errorsDuring(t, func() {
		must(t, master.Start())
		awaitRest(t, c)
	})
}

func restartInTurn(t *testing.T, c *harness.Cluster) {
	for _, n := range c.Nodes {
		_, err := n.Stop()
		must(t, err)
		must(t, n.Start())
		awaitRest(t, c)
	}
}

// replaceDramatiqWorker kills a busy worker. Its successor must run every acknowledged job that is left.
func replaceDramatiqWorker(t *testing.T, d *deployment, worker *program) {
	first := d.submitted + 1
	for range 30 {
		d.submit(t)
	}
	d.jobs.await(t, "the worker is busy", func(totals) bool { return d.jobs.ran[fmt.Sprint(first)] })
	worker.end(t, syscall.SIGKILL)
	d.jobs.ended.Store(false)
	start(t, "", d.jobs, strings.Fields(dramatiq.worker)...)
	d.jobs.await(t, "every job runs", func(n totals) bool { return d.allAnswered(n) && n.missing == 0 })
}
