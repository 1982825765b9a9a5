//go:build apps

package apps

import (
	"context"
	"fmt"
	"maps"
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
	onRedis := errorKinds{}
	t.Run("Redis Sentinel", func(t *testing.T) { maps.Copy(onRedis, failOverSentinel(t)) })
	t.Run("Redis Cluster", func(t *testing.T) { maps.Copy(onRedis, failOverCluster(t)) })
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
		f.goThroughChanges(t, c, onRedis)
	})
	t.Run("strict", func(t *testing.T) { goThroughChangesStrictly(t, false, onRedis) })
	t.Run("strict redirect", func(t *testing.T) { goThroughChangesStrictly(t, true, onRedis) })
	t.Run("spare", func(t *testing.T) { drainSpare(t, onRedis) })
}

const behindProxy = "redis-py behind HAProxy"

// restartPause is the manual's pause between two hosts. rueidis needs that long to notice that an idle
// connection is closed, on Redis too. A command that is redirected to it earlier fails.
const restartPause = 2 * time.Second

// startPlanned starts three of four hosts.
func startPlanned(t *testing.T, redirect bool, env ...string) *harness.Cluster {
	c := clusterOf(t, harness.Automatic(4))
	c.Shards = 16
	c.MaxGroups = 2
	c.RebalanceAfter = "1s"
	c.Redirect = redirect
	for _, n := range c.Nodes {
		n.Env = env
	}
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

// errorKinds has the kinds of error that each program has seen.
type errorKinds map[string][]string

func (allowed errorKinds) check(t *testing.T, what string, seen errorKinds) {
	for name, kinds := range seen {
		for _, kind := range kinds {
			if !slices.Contains(allowed[name], kind) {
				t.Errorf("%s: %s has an error that it has not on Redis: %s", what, name, kind)
			}
		}
	}
}

// inRestart adds the errors for which the manual tells cluster clients to use client.redirect. Without
// it, a node that will return may not send -MOVED, and nothing else makes these clients leave in time.
func (allowed errorKinds) inRestart(c *harness.Cluster) errorKinds {
	if c.Redirect {
		return allowed
	}
	more := errorKinds{
		"cluster node-redis 4": {"closed connection"},
		"cluster node-redis 6": {"closed connection"},
		"cluster go-redis":     {"refused connection"},
		"cluster rueidis":      {"closed connection", "refused connection"},
	}
	for name, kinds := range allowed {
		more[name] = append(more[name], kinds...)
	}
	return more
}

func (f fleet) goThroughChanges(t *testing.T, c *harness.Cluster, allowed errorKinds) {
	check := func(what string, change func()) { allowed.check(t, what, f.errorsDuring(t, change)) }
	check("start", func() {})
	allowed.inRestart(c).check(t, "rolling restart", f.errorsDuring(t, func() {
		for _, n := range c.Nodes[:3] {
			_, err := n.Stop()
			must(t, err)
			must(t, n.Start())
			awaitRest(t, c)
			<-time.After(restartPause)
		}
	}))
	check("new host", func() {
		must(t, c.Nodes[3].Start())
		awaitRest(t, c)
	})
	check("drain", func() { drain(t, c, busiest(t, c.Nodes)) })
}

func drain(t *testing.T, c *harness.Cluster, n *harness.Node) {
	admin(t, n, "node", "drain", n.Name, "--wait")
	select {
	case <-n.Exited():
	case <-time.After(bound):
		t.Fatalf("%s still runs", n.Name)
	}
	awaitRest(t, c)
}

// drainSpare drains a host without replicas, which the clients' slot maps still name as the leader.
func drainSpare(t *testing.T, allowed errorKinds) {
	c := clusterOf(t, harness.Automatic(4))
	c.Shards = 16
	c.MaxGroups = 1
	c.ReplaceAfter = "5s"
	must(t, c.Start(c.Nodes[:3]...))
	awaitRest(t, c)
	status, err := c.Nodes[0].Status(t.Context())
	must(t, err)
	spare := c.Node(status.Groups[0].Leader)
	f := fleet{}
	f.addClusterClients(t, spare.Client)
	allowed.check(t, "start", f.errorsDuring(t, func() {}))
	idle := startIdleClients(t, spare.Client)

	_, err = spare.Stop()
	must(t, err)
	must(t, c.Nodes[3].Start())
	awaitRest(t, c)
	must(t, spare.Start())
	must(t, harness.Await(bound, func(ctx context.Context) error {
		if dirs := spare.ReplicaDirs(); len(dirs) > 0 {
			return fmt.Errorf("%s still has %q", spare.Name, dirs)
		}
		return spare.Serving(ctx)
	}))
	f.errorsDuring(t, func() {}) // The outage was no planned change.
	awaitReply(t, spare.Client, "cmdstat_exec", "INFO", "commandstats")

	allowed.check(t, "drain", f.errorsDuring(t, func() { drain(t, c, spare) }))
	allowed.check(t, "after the drain", idle.errorsOnWaking(t))
}

// busiest returns the node with the most clients.
func busiest(t *testing.T, nodes []*harness.Node) *harness.Node {
	clients := map[*harness.Node]int{}
	for _, n := range nodes {
		_, text, _ := strings.Cut(awaitReply(t, n.Client, "connected_clients:", "INFO", "clients"), "connected_clients:")
		var count int
		_, err := fmt.Sscan(text, &count)
		must(t, err)
		clients[n] = count
	}
	return slices.MaxFunc(nodes, func(a, b *harness.Node) int { return clients[a] - clients[b] })
}

// closedConnection matches the libraries' words for a connection that the server has closed. A refused one is another error.
var closedConnection = regexp.MustCompile(`(?i)closed by server|socket closed|connection lost|EOF|reset by peer|ECONNRESET|broken pipe|EPIPE|error while reading line`)

var refusedConnection = regexp.MustCompile(`(?i)connection refused|ECONNREFUSED`)

func kindsOf(errs []string) []string {
	kinds := map[string]bool{}
	for _, text := range errs {
		if closedConnection.MatchString(text) {
			text = "closed connection"
		} else if refusedConnection.MatchString(text) {
			text = "refused connection"
		}
		kinds[text] = true
	}
	return slices.Sorted(maps.Keys(kinds))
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
