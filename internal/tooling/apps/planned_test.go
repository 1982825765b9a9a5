//go:build apps

package apps

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// TestPlannedChanges takes each kind of client through a rolling restart, a new host and a drain.
// A program must not exit, and may see only those errors that it also sees in a planned failover of Redis.
// All share one address, so the nodes cannot tell cluster clients from others by that.
func TestPlannedChanges(t *testing.T) {
	var onRedis map[string][]string
	t.Run("redis", func(t *testing.T) { onRedis = failOverRedis(t) })
	t.Run("forward", func(t *testing.T) {
		c := startPlanned(t, false)
		front := startHAProxy(t, c.Nodes)
		f := fleet{behindProxy: redisPy.deploy(t, 1, front, front)}
		f.addSentinelClients(t, []string{c.Nodes[0].Client, c.Nodes[1].Client, c.Nodes[2].Client})
		f.addClusterClients(t, c.Nodes[0].Client)
		f.goThroughChanges(t, c, onRedis)
	})
	t.Run("redirect", func(t *testing.T) {
		c := startPlanned(t, true)
		f := fleet{}
		f.addClusterClients(t, c.Nodes[0].Client)
		f.goThroughChanges(t, c, nil)
	})
}

// withoutRedirects is the errors for which the manual tells these clients to use client.redirect.
var withoutRedirects = map[string][]string{
	"cluster node-redis 4": {"closed connection"},
	"cluster node-redis 6": {"closed connection"},
	"cluster go-redis":     {"refused connection"},
	"cluster rueidis":      {"closed connection", "refused connection"},
}

const behindProxy = "redis-py behind HAProxy"

// startPlanned starts three of four hosts.
func startPlanned(t *testing.T, redirect bool) *harness.Cluster {
	c := clusterOf(t, harness.Automatic(4))
	c.Shards = 16
	c.MaxGroups = 2
	c.RebalanceAfter = "1s"
	c.Redirect = redirect
	must(t, c.Start(c.Nodes[:3]...))
	awaitRest(t, c)
	return c
}

func awaitRest(t *testing.T, c *harness.Cluster) {
	must(t, harness.Await(bound, func(ctx context.Context) error {
		<-time.After(jobEvery) // A status costs calls to all nodes.
		status, err := c.AtRest(ctx)
		if err == nil && len(status.Problems) > 0 {
			return fmt.Errorf("problems: %q", status.Problems)
		}
		return err
	}))
}

func (f fleet) goThroughChanges(t *testing.T, c *harness.Cluster, allowed map[string][]string) {
	check := func(what string, change func()) {
		for name, errs := range f.errorsDuring(t, change) {
			for _, kind := range kindsOf(errs) {
				// Without redirects a node that restarts may not send -MOVED, so cluster clients stay until it closes.
				unwarned := what == "rolling restart" && !c.Redirect && slices.Contains(withoutRedirects[name], kind)
				if !unwarned && !slices.Contains(allowed[name], kind) {
					t.Errorf("%s: %s has %d errors, among them: %s", what, name, len(errs), kind)
				}
			}
		}
	}
	check("start", func() {})
	check("rolling restart", func() {
		for _, n := range c.Nodes[:3] {
			_, err := n.Stop()
			must(t, err)
			must(t, n.Start())
			awaitRest(t, c)
		}
	})
	check("new host", func() {
		must(t, c.Nodes[3].Start())
		awaitRest(t, c)
	})
	check("drain", func() {
		n := busiest(t, c)
		admin(t, n, "node", "drain", n.Name, "--wait")
		select {
		case <-n.Exited():
		case <-time.After(bound):
			t.Fatalf("%s still runs", n.Name)
		}
		awaitRest(t, c)
	})
}

// busiest returns the node with the most clients.
func busiest(t *testing.T, c *harness.Cluster) *harness.Node {
	clients := map[*harness.Node]int{}
	for _, n := range c.Nodes {
		_, text, _ := strings.Cut(awaitReply(t, n.Client, "connected_clients:", "INFO", "clients"), "connected_clients:")
		var count int
		_, err := fmt.Sscan(text, &count)
		must(t, err)
		clients[n] = count
	}
	return slices.MaxFunc(c.Nodes, func(a, b *harness.Node) int { return clients[a] - clients[b] })
}

// closedConnection matches the libraries' words for a connection that the server has closed. A refused one is another error.
var closedConnection = regexp.MustCompile(`(?i)closed by server|socket closed|connection lost|EOF|reset by peer|ECONNRESET|broken pipe|EPIPE|error while reading line`)

func kindsOf(errs []string) []string {
	kinds := map[string]bool{}
	for _, text := range errs {
		if closedConnection.MatchString(text) {
			text = "closed connection"
		} else if strings.HasSuffix(text, "connection refused") {
			text = "refused connection"
		}
		kinds[text] = true
	}
	return slices.Sorted(maps.Keys(kinds))
}

// failOverRedis has a real Sentinel switch the master, and returns the kinds of error that each client sees.
func failOverRedis(t *testing.T) map[string][]string {
	words := strings.NewReplacer(":", " ").Replace
	master := startRedis(t, "--repl-diskless-sync-delay", "0")
	replica := startRedis(t, strings.Fields("--replicaof "+words(master))...)
	awaitReply(t, replica, "master_link_status:up", "INFO", "replication")
	sentinels, err := harness.FreeAddrs("127.0.0.1", 1)
	must(t, err)
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	listen := strings.Replace(sentinels[0], ":", "\nport ", 1)
	must(t, os.WriteFile(file, fmt.Appendf(nil, "bind %s\nsentinel monitor mymaster %s 1\n", listen, words(master)), 0o644))
	start(t, "", nil, "redis-server", file, "--sentinel")
	awaitPong(t, sentinels[0])

	f := fleet{}
	f.addSentinelClients(t, sentinels)
	delete(f, rq.name) // A busy worker may exit here, which is no excuse on a cluster.
	seen := f.errorsDuring(t, func() {
		awaitReply(t, sentinels[0], "OK", "SENTINEL", "FAILOVER", "mymaster")
		awaitReply(t, master, "role:slave", "INFO", "replication")
	})
	for name, errs := range seen {
		seen[name] = kindsOf(errs)
	}
	seen[behindProxy] = seen[redisPy.name]
	t.Logf("%q", seen)
	return seen
}

// awaitReply repeats a command until its reply contains a text, and returns that reply.
func awaitReply(t *testing.T, addr, want string, args ...string) (text string) {
	client := &harness.Client{Addr: addr}
	defer client.Close()
	must(t, harness.Await(bound, func(context.Context) error {
		reply, _, err := client.Do(args...)
		text = fmt.Sprint(reply)
		if err == nil && !strings.Contains(text, want) {
			return fmt.Errorf("%v: no %q in %q", args, want, text)
		}
		return err
	}))
	return text
}
