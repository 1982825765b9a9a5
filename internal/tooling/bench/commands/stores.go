package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"time"

	"shardkv/internal/tooling/harness"
)

const startTimeout = 2 * time.Minute

// stores are the servers under test, and a client of each.
type stores struct {
	cluster *harness.Cluster
	process *exec.Cmd // of Redis

	redis, node, gateway harness.Client
}

// startCluster starts three nodes with every group, and one without replicas.
func (s *stores) startCluster(dir string, groups, shards int) (err error) {
	gids := make([]int, groups)
	for i := range gids {
		gids[i] = i + 1
	}
	specs := append(harness.Three(gids...), harness.Spec{Name: "gateway"})
	for i := range specs {
		specs[i].Extra = "[client]\ntimeout = \"1m\"\n" // a slow case is a result
	}
	s.cluster, err = harness.New(dir, harness.Settings{Name: "commands", Shards: shards, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	if err != nil {
		return err
	}
	s.node.Addr, s.gateway.Addr = s.cluster.Nodes[0].Client, s.cluster.Node("gateway").Client
	if err := s.cluster.Start(); err != nil {
		return err
	}
	err = harness.Await(startTimeout, func(ctx context.Context) error {
		status, err := s.cluster.Nodes[0].Status(ctx)
		joined := 0
		for _, g := range status.Groups {
			if g.InConfig {
				joined++
			}
		}
		if err == nil && joined < groups {
			return fmt.Errorf("%d of %d groups have joined", joined, groups)
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.cluster.AwaitServing(startTimeout)
}

// startRedis starts a Redis that syncs every write.
func (s *stores) startRedis(dir string) error {
	addrs, err := harness.FreeAddrs("127.0.0.1", 1)
	if err != nil {
		return err
	}
	s.redis.Addr = addrs[0]
	host, port, _ := net.SplitHostPort(addrs[0])
	cmd := exec.Command(cmp.Or(os.Getenv("SHARDKV_REDIS_SERVER"), "redis-server"),
		"--bind", host, "--port", port, "--dir", dir, "--save", "", "--appendonly", "yes", "--appendfsync", "always")
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("%w; set SHARDKV_REDIS_SERVER to the path of a redis-server 7.2", err)
	}
	s.process = cmd
	return harness.Await(startTimeout, func(context.Context) error {
		_, _, err := s.redis.Do("PING")
		return err
	})
}

func (s *stores) close() (err error) {
	if s.process != nil {
		err = s.process.Process.Kill()
		_ = s.process.Wait() // reports the signal
	}
	if s.cluster != nil {
		err = errors.Join(err, s.cluster.Close())
	}
	return err
}
