//go:build apps

package apps

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// fleet is programs that run side by side, by name.
type fleet map[string]*deployment

// addSentinelClients starts each client that the manual sets up for Sentinel.
func (f fleet) addSentinelClients(t *testing.T, sentinels []string) {
	var objects []string
	for _, addr := range sentinels {
		host, port, _ := net.SplitHostPort(addr)
		objects = append(objects, fmt.Sprintf(`{"host": %q, "port": %s}`, host, port))
	}
	const options = `{"connection": {"name": "mymaster", "failoverDetector": true, "sentinelCommandTimeout": 1000, "sentinels": [%s]}}`
	t.Setenv("BULLMQ_OPTIONS", fmt.Sprintf(options, strings.Join(objects, ",")))
	t.Setenv("SENTINELS", strings.Join(sentinels, ","))
	for _, q := range []queue{ioredis, nodeRedis, predis, redisClient, redisPy, celery, sidekiq, bullMQ, rq} {
		f[q.name] = q.deploy(t, 1, "mymaster", "mymaster")
	}
	f.addGoRedis(t, "go-redis", redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: sentinels,
		ReadTimeout: 2 * time.Second, DialerRetries: 1, Dialer: (&net.Dialer{Timeout: time.Second}).DialContext,
	}))
}

// addClusterClients starts cluster clients with default settings, which are given one address.
func (f fleet) addClusterClients(t *testing.T, addr string) {
	for name, line := range map[string]string{
		"cluster node-redis 4": "node cluster_client.js redis4",
		"cluster node-redis 6": "node cluster_client.js redis",
		"cluster ioredis":      "node cluster_client.js ioredis",
		"cluster redis-py":     "python cluster_client.py",
	} {
		jobs := newLedger()
		f[name] = &deployment{jobs: jobs, producers: []*program{start(t, addr, jobs, strings.Fields(line)...)}}
		jobs.await(t, name+" starts", func(n totals) bool { return n.ready == 1 })
	}
	f.addGoRedis(t, "cluster go-redis", redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}}))
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}})
	must(t, err)
	t.Cleanup(client.Close)
	f.addFunc(t, "cluster rueidis", func(ctx context.Context, key string) error {
		return client.Do(ctx, client.B().Incr().Key(key).Build()).Error()
	})
}

func (f fleet) addGoRedis(t *testing.T, name string, client redis.UniversalClient) {
	t.Cleanup(func() { client.Close() })
	f.addFunc(t, name, func(ctx context.Context, key string) error { return client.Incr(ctx, key).Err() })
}

// addFunc adds a client in this process, which writes a new key for each job.
func (f fleet) addFunc(t *testing.T, name string, write func(ctx context.Context, key string) error) {
	output, input, err := os.Pipe()
	must(t, err)
	jobs := newLedger()
	f[name] = &deployment{jobs: jobs, producers: []*program{{input: input}}}
	var running sync.WaitGroup
	running.Go(func() {
		defer output.Close()
		for lines := bufio.NewScanner(output); lines.Scan(); {
			job := lines.Text()
			if err := write(t.Context(), name+job); err != nil {
				jobs.record("error " + err.Error())
				jobs.record("failed " + job)
				continue
			}
			jobs.record("queued " + job)
			jobs.record("ran " + job)
		}
	})
	t.Cleanup(func() {
		input.Close()
		running.Wait()
	})
}

// errorsDuring gives each program jobs during a change, and until all work again. It returns the kinds of error that each saw.
func (f fleet) errorsDuring(t *testing.T, change func()) errorKinds {
	f.whileBusy(t, change)
	seen := errorKinds{}
	for name, d := range f {
		first := d.submitted + 1
		d.jobs.await(t, name+" answers", d.allAnswered)
		for end := time.Now().Add(bound); !d.ranAnyFrom(first); <-time.After(jobEvery) {
			if time.Now().After(end) || d.jobs.ended.Load() {
				t.Fatalf("%s runs no more jobs; its errors: %q", name, d.jobs.takeErrors())
			}
			d.submit(t)
		}
		seen[name] = kindsOf(d.jobs.takeErrors())
	}
	return seen
}

// startIdleClients returns cluster clients that have run a job, and so have read the slot map.
func startIdleClients(t *testing.T, addr string) fleet {
	f := fleet{}
	f.addClusterClients(t, addr)
	f.errorsDuring(t, func() {})
	return f
}

// errorsOnWaking gives each idle program one job. Whether a library that still has an old address
// reports that or keeps waiting depends on timing, so both count as one kind of error.
func (f fleet) errorsOnWaking(t *testing.T) errorKinds {
	for _, d := range f {
		d.submit(t)
	}
	<-time.After(10 * time.Second)
	seen := errorKinds{}
	for name, d := range f {
		if !d.ranAnyFrom(d.submitted) {
			t.Logf("idle %s: %q", name, d.jobs.takeErrors())
			seen["idle "+name] = []string{"the first job fails"}
		}
	}
	return seen
}

const jobEvery = 200 * time.Millisecond

func (f fleet) whileBusy(t *testing.T, change func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	load.Go(func() {
		for tick := time.Tick(jobEvery); ctx.Err() == nil; <-tick {
			for _, d := range f {
				d.submit(t)
			}
		}
	})
	change()
}

func (l *ledger) takeErrors() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := l.errors
	l.errors = nil
	return taken
}
