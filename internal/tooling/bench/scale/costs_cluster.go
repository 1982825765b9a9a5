package main

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

const (
	formTimeout = 3 * time.Minute
	formPoll    = 200 * time.Millisecond // A status asks every node, which slows them down.
)

// withFixedGroups prepares a cluster with a group on each three processes.
func withFixedGroups(size int, bin string, use func(*harness.Cluster) error) error {
	specs := make([]harness.Spec, size)
	for i := range specs {
		specs[i] = harness.Spec{Name: fmt.Sprintf("host-%02d", i+1), Ctrler: i < replicas, Groups: []int{i/replicas + 1}, Bin: bin}
	}
	return withCluster(harness.Settings{Redirect: true}, specs, use)
}

// form starts the nodes and waits until the cluster has formed.
func form(ctx context.Context, c *harness.Cluster) (config, error) {
	ctx, cancel := context.WithTimeout(ctx, formTimeout)
	defer cancel()
	if err := c.Start(); err != nil {
		return config{}, err
	}
	for {
		cfg, err := formed(ctx, c)
		if err == nil {
			return cfg, nil
		}
		if err := allRunning(c); err != nil {
			return cfg, err
		}
		if !wake.Sleep(ctx, formPoll) {
			return cfg, fmt.Errorf("the cluster has not formed: %w", err)
		}
	}
}

// config is the answer of /v1/config.
type config struct {
	Num    int
	Shards []int // the owner of each
	Groups map[int][]string
}

// formed succeeds if every group has joined, no shard moves and every node is ready.
func formed(ctx context.Context, c *harness.Cluster) (cfg config, err error) {
	first := c.Nodes[0]
	if err := ready(ctx, first); err != nil {
		return cfg, err
	}
	if err := first.Get(ctx, "/v1/config", &cfg); err != nil {
		return cfg, err
	}
	if want := len(c.Nodes) / replicas; len(cfg.Groups) < want {
		return cfg, fmt.Errorf("%d of %d groups have joined", len(cfg.Groups), want)
	}
	for _, n := range c.Nodes {
		if err := ready(ctx, n); err != nil {
			return cfg, err
		}
	}
	return cfg, first.Serving(ctx)
}

func ready(ctx context.Context, n *harness.Node) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/readyz", nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s is not ready", n.Name)
	}
	return nil
}
