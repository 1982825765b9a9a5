//go:build apps

package apps

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/transport"
	"slices"
)

const jobProcesses, jobBatch = 4, 1000

var baseline = flag.String("baseline", "", "another shardkv `binary`, which BenchmarkJobs runs with three groups")

// setup starts servers, and returns the address for clients. The cluster is nil for another store.
type setup struct {
	name  string
	start func(testing.TB) (*harness.Cluster, string)
}

func automatic(hosts int) setup {
	return setup{fmt.Sprint(hosts, "hosts"), func(t testing.TB) (*harness.Cluster, string) {
		c := clusterOf(t, harness.Automatic(hosts))
		must(t, c.Start())
		var master string
		must(t, harness.Await(bound, func(ctx context.Context) error {
			status, err := c.AtRest(ctx)
			if err != nil {
				return err
			}
			client := &harness.Client{Addr: c.Nodes[0].Client}
			defer client.Close()
			reply, _, err := client.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
			if err != nil {
				return err
			}
			master = fmt.Sprintf("%s:%s", reply.([]any)...)
			leader := c.Node(status.Groups[0].Leader)
			if len(status.Groups) == 1 && (leader == nil || leader.Client != master) {
				return fmt.Errorf("the master %s does not lead", master)
			}
			return nil
		}))
		return c, master
	}}
}

func threeGroups(name, binary string) setup {
	return setup{name, func(t testing.TB) (*harness.Cluster, string) {
		specs := harness.Three(groups...)
		for i := range specs {
			specs[i].Bin = binary
		}
		c := clusterOf(t, specs)
		must(t, c.Start())
		awaitHealthy(t, c)
		return c, c.Nodes[0].Client
	}}
}

var kvrocks = setup{"Kvrocks", func(t testing.TB) (*harness.Cluster, string) {
	t.Setenv("BULLMQ_OPTIONS", `{"skipVersionCheck": true}`) // Kvrocks calls itself Redis 4.0.
	useRESP2InPython(t)
	addrs, err := harness.FreeAddrs("127.0.0.1", 1)
	must(t, err)
	host, port, _ := net.SplitHostPort(addrs[0])
	start(t, addrs[0], nil, "kvrocks", "--bind", host, "--port", port, "--dir", t.TempDir(), "--rocksdb.write_options.sync", "yes")
	awaitPong(t, addrs[0])
	return nil, addrs[0]
}}

// useRESP2InPython changes redis-py's default protocol in the programs that t starts, since Celery
// has no setting for it. Kvrocks 2.14 answers a script that returns nothing with RESP2's nil even
// in RESP3, where redis-py takes that for the start of a string and waits forever.
func useRESP2InPython(t testing.TB) {
	const source = `import redis
redis.utils.DEFAULT_RESP_VERSION = 2
redis.connection.DEFAULT_RESP_VERSION = 2
`
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "sitecustomize.py"), []byte(source), 0o644))
	t.Setenv("PYTHONPATH", dir)
}

// BenchmarkJobs has four producers enqueue one job at a time while four workers run them.
func BenchmarkJobs(b *testing.B) {
	setups := []setup{automatic(3), automatic(4), automatic(6), threeGroups("3groups", ""), kvrocks}
	if *baseline != "" {
		setups = append(setups, threeGroups("baseline", *baseline))
	}
	for _, q := range queues {
		b.Run(q.name, func(b *testing.B) { q.benchmark(b, setups) })
	}
	b.Run("TaggedBullMQ", func(b *testing.B) {
		b.Setenv("BULLMQ_OPTIONS", `{"prefix": "{bull}"}`)
		bullMQ.benchmark(b, setups[:4])
	})
}

func (q queue) benchmark(b *testing.B, setups []setup) {
	onRedis := q.warmUp(b, startSyncedRedis(b))
	for _, s := range setups {
		b.Run(s.name, func(b *testing.B) {
			cluster, addr := s.start(b)
			onServers := q.warmUp(b, addr)
			c := comparison{cluster: cluster}
			for b.Loop() {
				c.turn(b, jobBatch,
					func() time.Duration { return onRedis.timeJobs(b, jobBatch) },
					func() time.Duration { return onServers.timeJobs(b, jobBatch) })
			}
			c.report(b, "job")
		})
	}
}

// warmUp deploys a queue and runs its first jobs, which open connections and load scripts.
func (q queue) warmUp(t testing.TB, addr string) *deployment {
	d := q.deploy(t, jobProcesses, addr, addr)
	d.timeJobs(t, jobBatch/10)
	return d
}

// timeJobs returns how long count jobs take from their submission until all have run.
func (d *deployment) timeJobs(t testing.TB, count int) time.Duration {
	begin := time.Now()
	for range count {
		d.submit(t)
	}
	d.jobs.await(t, "all jobs run", func(n totals) bool { return n.ran == d.submitted })
	return time.Since(begin)
}

// If this fails, a BullMQ job waits for more rounds between the nodes than it needs.
func TestBullMQCounts(t *testing.T) {
	const calls = "shardkv_peer_calls_total"
	catchUps := fmt.Sprintf(`%s{kind="%d"}`, calls, transport.KindPointFor)
	reads := fmt.Sprintf(`%s{kind="%d"}`, calls, transport.KindQuery)
	follower := setup{"follower", func(t testing.TB) (*harness.Cluster, string) {
		c, master := automatic(3).start(t)
		return c, c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n.Client != master })].Client
	}}
	for _, test := range []struct {
		setup
		limits map[string]float64
	}{
		{automatic(3), map[string]float64{"entries": 0.7, calls: 0.3, catchUps: 0.01}},
		{automatic(4), map[string]float64{"entries": 1.2, reads: 0.3}},
		{follower, map[string]float64{calls: 2}},
		{threeGroups("3groups", ""), map[string]float64{catchUps: 0.01}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, addr := test.start(t)
			d := bullMQ.warmUp(t, addr)
			before := sumMetrics(t, c)
			entries := countEntries(t, c, func() { d.timeJobs(t, jobBatch) })
			after := sumMetrics(t, c)
			after["entries"] = float64(entries)
			if entries == 0 || after[calls] == 0 {
				t.Fatal("entries or calls are not counted")
			}
			for name, limit := range test.limits {
				perJob := (after[name] - before[name]) / jobBatch
				t.Logf("%s: %.3f a job", name, perJob)
				if perJob > limit {
					t.Errorf("that exceeds %v", limit)
				}
			}
		})
	}
}

func sumMetrics(t *testing.T, c *harness.Cluster) map[string]float64 {
	sums := map[string]float64{}
	for _, n := range c.Nodes {
		metrics, err := n.Metrics(t.Context())
		must(t, err)
		for name, value := range metrics {
			sums[name] += value
		}
	}
	return sums
}
