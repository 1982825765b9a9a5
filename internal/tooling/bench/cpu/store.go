package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/tooling/harness"
)

const (
	startTimeout = 2 * time.Minute
	turnTime     = time.Second
	fillDepth    = 200 // commands in a pipeline
)

// store is three hosts, or one Redis.
type store struct {
	root      string
	cluster   *harness.Cluster
	redis     *harness.Process
	redisAddr string
}

// cost is the CPU time for an operation, in µs. That of the followers is their mean.
type cost struct{ leader, follower float64 }

// roles are the client address of the leader, and the process ids of all servers.
type roles struct {
	addr      string
	leader    int
	followers []int
}

func (s *store) startCluster(program string) (err error) {
	if s.root, err = harness.TempRoot(); err != nil {
		return err
	}
	specs := harness.Three(1)
	for i := range specs {
		specs[i].Bin = program
	}
	s.cluster, err = harness.New(s.root, harness.Settings{Name: "cpu", Shards: 256, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	if err != nil {
		return err
	}
	if err := s.cluster.Start(); err != nil {
		return err
	}
	return s.cluster.AwaitServing(startTimeout)
}

func (s *store) startRedis() (err error) {
	if s.root, err = harness.TempRoot(); err != nil {
		return err
	}
	addrs, err := harness.FreeAddrs("127.0.0.1", 1)
	if err != nil {
		return err
	}
	s.redisAddr = addrs[0]
	host, port, _ := net.SplitHostPort(s.redisAddr)
	s.redis, err = harness.RunBinary(cmp.Or(os.Getenv("SHARDKV_REDIS8_SERVER"), "redis-server"), filepath.Join(s.root, "log"),
		"--bind", host, "--port", port, "--dir", s.root, "--save", "", "--appendonly", "yes", "--appendfsync", "always")
	if err != nil {
		return fmt.Errorf("%w; set SHARDKV_REDIS8_SERVER to the path of a redis-server", err)
	}
	client := harness.Client{Addr: s.redisAddr}
	defer client.Close()
	_, _, err = client.Retry(startTimeout, "PING")
	return err
}

func (s *store) close() (err error) {
	if s.cluster != nil {
		err = s.cluster.Close()
	}
	if s.redis != nil {
		_, err = s.redis.End(syscall.SIGKILL)
	}
	return errors.Join(err, os.RemoveAll(s.root))
}

// roles looks the leader up, since it may change between two turns.
func (s *store) roles() (r roles, err error) {
	if s.redis != nil {
		return roles{addr: s.redisAddr, leader: s.redis.Pid()}, nil
	}
	err = harness.Await(startTimeout, func(ctx context.Context) error {
		status, err := s.cluster.Nodes[0].Status(ctx)
		if err != nil || len(status.Groups) == 0 || status.Groups[0].Leader == "" {
			return cmp.Or(err, errors.New("the group has no leader"))
		}
		for _, n := range s.cluster.Nodes {
			if n.Name == status.Groups[0].Leader {
				r.addr, r.leader = n.Client, n.Pid()
			} else {
				r.followers = append(r.followers, n.Pid())
			}
		}
		return nil
	})
	return r, err
}

// cpuSeconds returns the CPU time so far.
func (r roles) cpuSeconds() (leader, follower float64) {
	for _, pid := range r.followers {
		follower += harness.CPUSeconds(pid) / float64(len(r.followers))
	}
	return harness.CPUSeconds(r.leader), follower
}

// prepare stores the data of a workload.
func (s *store) prepare(w workload) error {
	r, err := s.roles()
	if err != nil {
		return err
	}
	client := &harness.Client{Addr: r.addr}
	defer client.Close()
	for i := 0; i < w.elements; i += fillDepth {
		if err := send(client, w.fill, i, fillDepth); err != nil {
			return err
		}
	}
	return nil
}

// measure runs a workload for one turn.
func (s *store) measure(ctx context.Context, w workload) (cost, error) {
	r, err := s.roles()
	if err != nil {
		return cost{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, turnTime)
	defer cancel()
	leaderBefore, followerBefore := r.cpuSeconds()
	var clients errgroup.Group
	done := make([]int, w.clients)
	for i := range done {
		clients.Go(func() error {
			client := &harness.Client{Addr: r.addr}
			defer client.Close()
			for ; ctx.Err() == nil; done[i] += w.depth {
				if err := send(client, w.command, done[i], w.depth); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := clients.Wait(); err != nil {
		return cost{}, err
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return cost{}, ctx.Err()
	}
	leader, follower := r.cpuSeconds()
	operations := 0.0
	for _, n := range done {
		operations += float64(n)
	}
	return cost{(leader - leaderBefore) * 1e6 / operations, (follower - followerBefore) * 1e6 / operations}, nil
}

// send sends count commands in one pipeline, numbered from first.
func send(client *harness.Client, command func(int) []string, first, count int) error {
	commands := make([][]string, count)
	for i := range commands {
		commands[i] = command(first + i)
	}
	for _, result := range client.Pipeline(commands...) {
		if result.Err != nil {
			return result.Err
		}
	}
	return nil
}
