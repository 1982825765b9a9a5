package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

const (
	replicas    = 3
	formTimeout = 3 * time.Minute
	formPoll    = 200 * time.Millisecond // A status asks every node, which slows them down.
)

// withCluster prepares a cluster for use, and removes it afterwards.
func withCluster(hosts int, p plan, use func(*harness.Cluster) error) error {
	root, err := harness.TempRoot()
	if err != nil {
		return err
	}
	defer os.RemoveAll(root)
	settings := harness.Settings{Name: "scale", Shards: 256, CtrlerReplicas: replicas, GroupReplicas: replicas, RoundTrip: p.roundTrip}
	c, err := harness.New(root, settings, equalHosts(hosts, p)...)
	if err != nil {
		return err
	}
	defer c.ReleasePorts()
	return errors.Join(use(c), c.Close())
}

// equalHosts have no zones, since a host that is alone in its zone would hold every group.
func equalHosts(hosts int, p plan) []harness.Spec {
	specs := harness.Automatic(hosts)
	for i := range specs {
		specs[i].Zone = ""
		specs[i].Bin = p.bin
		specs[i].Env = []string{fmt.Sprint("GOMAXPROCS=", p.procs), harness.LeadersInSlotMap}
	}
	return specs
}

func allRunning(c *harness.Cluster) error {
	for _, n := range c.Nodes {
		if !n.Running() {
			return fmt.Errorf("%s has exited: %s", n.Name, n.LogTail(3))
		}
	}
	return nil
}

// awaitRest waits until the cluster has formed, and then at most patience for its leaders
// to spread. It returns how many groups each node leads.
func awaitRest(ctx context.Context, c *harness.Cluster, patience time.Duration) ([]int, error) {
	ctx, cancel := context.WithTimeout(ctx, formTimeout+patience)
	defer cancel()
	var formedAt time.Time
	for {
		if err := allRunning(c); err != nil {
			return nil, err
		}
		led, err := leadersAtRest(ctx, c)
		if err == nil {
			if formedAt.IsZero() {
				formedAt = time.Now()
			}
			if slices.Max(led)-slices.Min(led) <= 1 || time.Since(formedAt) >= patience {
				return led, nil
			}
		}
		if !wake.Sleep(ctx, formPoll) {
			return nil, fmt.Errorf("the cluster has not come to rest: %w", errors.Join(ctx.Err(), err))
		}
	}
}

func leadersAtRest(ctx context.Context, c *harness.Cluster) ([]int, error) {
	if err := atRest(ctx, c); err != nil {
		return nil, err
	}
	led, groups, err := leaders(ctx, c)
	if err != nil {
		return nil, err
	}
	// Groups that are between two leaders would make the others look evenly spread.
	leaderless := groups
	for _, count := range led {
		leaderless -= count
	}
	if leaderless > 0 {
		return nil, fmt.Errorf("%d groups have no leader", leaderless)
	}
	if groups > 1 {
		return led, nil
	}
	// An only group follows the Sentinel master, which takes a few seconds.
	master, err := askSentinel(c, 0)
	if err == nil && master.Addr != c.Nodes[slices.Index(led, slices.Max(led))].Client {
		err = errors.New("the Sentinel master does not lead the group")
	}
	return led, err
}

// atRest is the harness's check, unless cluster.max_groups may leave hosts without a group.
func atRest(ctx context.Context, c *harness.Cluster) error {
	limit, _ := strconv.Atoi(os.Getenv("SHARDKV_CLUSTER_MAX_GROUPS")) // Unset means no limit.
	if limit == 0 || limit >= len(c.Nodes) || len(c.Nodes) == replicas {
		_, err := c.AtRest(ctx)
		return err
	}
	s, err := c.Nodes[0].Status(ctx)
	if err != nil {
		return err
	}
	if len(s.Groups) != limit || len(s.Members) < len(c.Nodes) || len(s.Plan) > 0 {
		return fmt.Errorf("%d groups on %d hosts, and %d steps planned", len(s.Groups), len(s.Members), len(s.Plan))
	}
	return c.Nodes[0].Serving(ctx)
}

// leaders returns how many groups each node leads.
func leaders(ctx context.Context, c *harness.Cluster) (led []int, groups int, err error) {
	s, err := c.Nodes[0].Status(ctx)
	led = make([]int, len(c.Nodes))
	for _, g := range s.Groups {
		if i := slices.Index(c.Nodes, c.Node(g.Leader)); i >= 0 {
			led[i]++
		}
	}
	return led, len(s.Groups), err
}
