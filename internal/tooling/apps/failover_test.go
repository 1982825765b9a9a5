//go:build apps

package apps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/chaos/netns"
	"shardkv/internal/tooling/harness"
)

var (
	ioredis     = queue{name: "ioredis", worker: "node ioredis_queue.js work", client: "node ioredis_queue.js"}
	redisPy     = queue{name: "redis-py", worker: "python redis_py_queue.py work", client: "python redis_py_queue.py"}
	predis      = queue{name: "Predis", worker: "php predis_queue.php work", client: "php predis_queue.php"}
	redisClient = queue{name: "redis-client", worker: "ruby redis_client_queue.rb work", client: "ruby redis_client_queue.rb"}
	nodeRedis   = queue{name: "node-redis", worker: "node node_redis_queue.js work", client: "node node_redis_queue.js"}
)

// hosts is a cluster whose nodes have a network namespace each.
type hosts struct {
	*harness.Cluster
	net   *netns.Net
	links []*netns.Node
}

func startHosts(t *testing.T) hosts { return startInNamespaces(t, newCluster(t)) }

func startInNamespaces(t *testing.T, c *harness.Cluster) hosts {
	network, err := netns.Open()
	must(t, err)
	t.Cleanup(func() { must(t, errors.Join(c.Close(), network.Close())) })
	h := hosts{Cluster: c, net: network}
	for _, n := range h.Nodes {
		link, err := network.Add()
		must(t, err)
		h.links = append(h.links, link)
		n.SetHost(link.Addr())
	}
	for i, n := range h.Nodes {
		must(t, n.StartUnder(h.links[i].Wrap()...))
	}
	awaitHealthy(t, h.Cluster)
	return h
}

// eachFault fails the node that victim names in each way, and heals it once check returns.
// A node that is cut off can still be reached by clients.
func (h hosts) eachFault(t *testing.T, victim func() int, check func(fault string)) {
	for _, f := range []struct {
		name         string
		inject, heal func(i int) error
	}{
		// This comes first, while the master is also the sentinel that clients ask first.
		{"cut off", func(i int) error {
			return h.net.Part(h.links[i:i+1], slices.Delete(slices.Clone(h.links), i, i+1))
		}, func(int) error { return h.net.Heal() }},
		{"killed", func(i int) error { return h.Nodes[i].Kill() }, func(i int) error { return h.Nodes[i].StartUnder(h.links[i].Wrap()...) }},
		// This comes last, since a Celery worker may not recover from it.
		{"frozen", func(i int) error { return h.Nodes[i].Pause() }, func(i int) error { return h.Nodes[i].Resume() }},
	} {
		i := victim()
		must(t, f.inject(i))
		check(f.name)
		must(t, f.heal(i))
		awaitHealthy(t, h.Cluster)
	}
}

// awaitNewJobs submits jobs until each deployment has run one of them, and logs how long that took.
func awaitNewJobs(t *testing.T, when string, running map[string]*deployment) {
	start, first := time.Now(), map[string]int{}
	for name, d := range running {
		first[name] = d.submitted + 1
	}
	for tick := time.Tick(200 * time.Millisecond); len(first) > 0; <-tick {
		for name, from := range first {
			if d := running[name]; !d.ranAnyFrom(from) {
				d.submit(t)
				continue
			}
			t.Logf("%s: %s works after %.1f s", when, name, time.Since(start).Seconds())
			delete(first, name)
		}
		if time.Since(start) > bound {
			t.Fatalf("%s: no job has run since %v", when, first)
		}
	}
}

func (d *deployment) ranAnyFrom(first int) bool {
	d.jobs.mu.Lock()
	defer d.jobs.mu.Unlock()
	for job := first; job <= d.submitted; job++ {
		if d.jobs.ran[strconv.Itoa(job)] {
			return true
		}
	}
	return false
}

func TestSentinelClientsOutliveTheirNode(t *testing.T) {
	h := startHosts(t)
	t.Setenv("SENTINELS", h.Nodes[0].Client+","+h.Nodes[1].Client+","+h.Nodes[2].Client)
	running := map[string]*deployment{}
	for _, q := range []queue{ioredis, nodeRedis, predis, phpredis, redisClient, redisPy, celery, sidekiq} {
		running[q.name] = q.deploy(t, 1, "mymaster", "mymaster")
	}
	running[sidekiq8.name] = sidekiq8.deploy(t, 1, "mymaster/2", "mymaster/2") // apart from Sidekiq 6
	master := func() int {
		awaitNewJobs(t, "healthy", running)
		client := &harness.Client{Addr: h.Nodes[2].Client}
		defer client.Close()
		addr, _, err := client.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
		must(t, err)
		return slices.IndexFunc(h.Nodes, func(n *harness.Node) bool { return n.Host == addr.([]any)[0] })
	}
	h.eachFault(t, master, func(fault string) {
		expected := maps.Clone(running)
		if fault == "frozen" {
			// Celery's worker waits for its pop without a timeout, so only its producer can move on.
			delete(expected, celery.name)
			d := running[celery.name]
			before := d.jobs.await(t, "earlier jobs are enqueued", d.allAnswered)
			d.jobs.await(t, "Celery enqueues again", func(n totals) bool {
				if n.queued == before.queued && d.allAnswered(n) {
					d.submit(t)
				}
				return n.queued > before.queued
			})
		}
		awaitNewJobs(t, fault, expected)
		if fault == "cut off" { // Clients that start only now must get past that node too.
			awaitNewJobs(t, "still cut off", expected)
		}
	})
}

// startHAProxy runs the file from deploy before some nodes, and returns its address.
func startHAProxy(t *testing.T, nodes []*harness.Node) string {
	text, err := os.ReadFile("../../../deploy/haproxy.cfg")
	must(t, err)
	front, err := harness.FreeAddrs("127.0.0.1", 1)
	must(t, err)
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	own, _, _ := strings.Cut(strings.Replace(string(text), "127.0.0.1:6379", front[0], 1), "server host-a")
	for _, n := range nodes {
		_, checkPort, _ := net.SplitHostPort(n.HTTP)
		own += fmt.Sprintf("server %s %s port %s\n", n.Name, n.Client, checkPort)
	}
	must(t, os.WriteFile(file, []byte(own), 0o644))
	start(t, "", nil, "haproxy", "-db", "-dW", "-f", file) // -dW makes a warning fatal
	must(t, harness.Await(bound, func(context.Context) error {
		conn, err := net.Dial("tcp", front[0])
		if err == nil {
			conn.Close()
		}
		return err
	}))
	return front[0]
}

// The programs set no timeout, so only HAProxy can free them from a frozen node.
func TestHAProxy(t *testing.T) {
	h := startHosts(t)
	front := startHAProxy(t, h.Nodes)
	running := map[string]*deployment{redisPy.name: redisPy.deploy(t, 1, front, front), laravel.name: laravel.deploy(t, 1, front, front)}
	workersNode := func() (at int) {
		awaitNewJobs(t, "healthy", running)
		must(t, harness.Await(bound, func(context.Context) error {
			if at = slices.IndexFunc(h.Nodes, hasBlockedClient); at < 0 {
				return errors.New("the worker waits at no node")
			}
			return nil
		}))
		return at
	}
	h.eachFault(t, workersNode, func(fault string) { awaitNewJobs(t, fault, running) })
}

func hasBlockedClient(n *harness.Node) bool {
	client := &harness.Client{Addr: n.Client}
	defer client.Close()
	info, _, _ := client.Do("INFO", "clients")
	return strings.Contains(fmt.Sprint(info), "blocked_clients:1")
}
