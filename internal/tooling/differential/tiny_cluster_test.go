//go:build redis

package differential

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/tiny"
	"shardkv/internal/tooling/tiny/probe"
	"shardkv/node/api"
)

const (
	tinyShards  = 4 // so few that each move meets the clients' keys
	tinyTimeout = 2 * time.Minute

	// A stall of the host must not become a reply that differs. Small caches keep the heap small.
	longTimeout  = "[client]\ntimeout = \"25s\"\n"
	tinySettings = longTimeout + "[memory]\nmemtable = \"1MiB\"\nlog_cache = \"1MiB\"\n"
)

// tinyCluster runs the program of package tiny. Group 1 can lose all its hosts while the ctrler
// and group 2 go on.
type tinyCluster struct {
	*harness.Cluster
	gateway *harness.Node // holds no replica
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startTinyCluster(t *testing.T) tinyCluster {
	program, err := tiny.Build(t.TempDir())
	check(t, err)
	return startTwoGroups(t, program, tinySettings, []harness.Spec{
		{Name: "a", Groups: []int{2}, Ctrler: true},
		{Name: "b", Groups: []int{2}},
		{Name: "c", Groups: []int{1, 2}},
		{Name: "d", Groups: []int{1}},
		{Name: "e", Groups: []int{1}},
		{Name: "gateway"},
	})
}

// startTwoGroups runs a program on nodes that have the groups 1 and 2, and on one named gateway.
func startTwoGroups(t *testing.T, program, settings string, specs []harness.Spec) tinyCluster {
	for i := range specs {
		specs[i].Bin, specs[i].Extra = program, settings
	}
	c, err := harness.New(t.ArtifactDir(), harness.Settings{Shards: tinyShards, CtrlerReplicas: 1, GroupReplicas: 3}, specs...)
	check(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			c.Logs(t.Output(), 10)
		}
		check(t, c.Close())
	})
	check(t, c.Start())
	cluster := tinyCluster{c, c.Node("gateway")}
	cluster.awaitVoters(t)
	return cluster
}

// awaitVoters waits until both groups serve with all their voters.
func (c tinyCluster) awaitVoters(t *testing.T) {
	check(t, harness.Await(tinyTimeout, func(ctx context.Context) error {
		status, err := c.gateway.Status(ctx)
		if err != nil || len(status.Groups) < 2 {
			return fmt.Errorf("%d groups have formed: %v", len(status.Groups), err)
		}
		for _, g := range status.Groups {
			if live, _ := api.CountVoters(g.Servers); live < c.GroupReplicas || !g.InConfig {
				return fmt.Errorf("group %d is not ready: %+v", g.GID, g)
			}
		}
		return c.gateway.Serving(ctx)
	}))
}

// connect returns a client of the gateway. Its second connection goes to a node with replicas.
func (c tinyCluster) connect(t *testing.T, protocol int) server {
	return connect(t, protocol, "tcp", c.gateway.Client, c.Node("a").Client)
}

// run runs the command line, which must succeed.
func (c tinyCluster) run(args ...string) error {
	if stdout, stderr, status := c.gateway.CLI(tinyTimeout, args...); status != 0 {
		return fmt.Errorf("%s exits %d:\n%s%s", strings.Join(args, " "), status, stdout, stderr)
	}
	return nil
}

// inBackground repeats a step until it fails or ctx ends. The test waits for the last step.
func inBackground(ctx context.Context, t *testing.T, step func() error) {
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			if err := step(); err != nil {
				t.Error(err)
				return
			}
		}
	})
	t.Cleanup(running.Wait)
}

// keepMoving moves shards until the test ends.
func (c tinyCluster) keepMoving(t *testing.T) {
	random := rand.New(rand.NewPCG(0, 0))
	inBackground(t.Context(), t, func() error { return c.moveShard(random, "--wait") })
}

// moveShard gives a random shard to the other group, but never a group's last one.
func (c tinyCluster) moveShard(random *rand.Rand, flags ...string) error {
	var config api.Config
	if err := c.gateway.Get(context.Background(), "/v1/config", &config); err != nil {
		return err
	}
	owned := map[uint32]int{}
	for _, gid := range config.Shards {
		owned[gid]++
	}
	shard := random.IntN(tinyShards)
	if owned[config.Shards[shard]] == 1 {
		shard = (shard + 1) % tinyShards
	}
	other := config.Shards[shard]%2 + 1
	return c.run(append([]string{"group", "move", fmt.Sprint(shard), fmt.Sprint(other)}, flags...)...)
}

// shortenDisk makes a node's disk short until the test ends.
func (c tinyCluster) shortenDisk(t *testing.T, n *harness.Node) {
	check(t, os.WriteFile(probe.ShortDiskFile(n.Dir), nil, 0o644))
	t.Cleanup(func() {
		check(t, os.Remove(probe.ShortDiskFile(n.Dir)))
		c.awaitRefusingGroups(t, 0)
	})
	c.awaitRefusingGroups(t, len(n.Groups))
}

func (c tinyCluster) awaitRefusingGroups(t *testing.T, want int) {
	check(t, harness.Await(tinyTimeout, func(ctx context.Context) error {
		refusing := 0
		for _, n := range c.Nodes {
			metrics, err := n.Metrics(ctx)
			if err != nil {
				return err
			}
			refusing += int(metrics["shardkv_group_refuses_writes"])
		}
		if refusing != want {
			return fmt.Errorf("%d groups refuse writes, want %d", refusing, want)
		}
		return nil
	}))
}

// checkPaths fails unless the nodes have taken every path that the thresholds are meant to open.
func (c tinyCluster) checkPaths(t *testing.T) {
	var logs strings.Builder
	for _, n := range c.Nodes {
		text, err := os.ReadFile(n.Log)
		check(t, err)
		logs.Write(text)
	}
	for _, path := range tiny.MissedPaths(logs.String()) {
		t.Errorf("no node took the path for %s", path)
	}
}
