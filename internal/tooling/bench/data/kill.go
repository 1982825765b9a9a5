package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/internal/tooling/harness"
)

// kill has a group join three times: undisturbed, with its leader, which pulls the shards,
// killed halfway, and with the donor's, to see whether the next one goes on where it
// stopped. The few pieces that are under way at the kill are not counted.
func kill(ctx context.Context, s *scene) error {
	if err := s.group(ctx, "leave"); err != nil {
		return err
	}
	if err := s.fill(ctx, s.value, 2*s.mib<<20/s.value); err != nil {
		return err
	}
	before, err := s.pulled(ctx)
	if err != nil {
		return err
	}
	if err := s.group(ctx, "join"); err != nil {
		return err
	}
	whole, err := s.pulled(ctx)
	if err != nil {
		return err
	}
	for _, gid := range []uint32{2, 1} {
		if err := s.killHalfway(ctx, gid, whole-before); err != nil {
			return err
		}
	}
	return nil
}

// killHalfway has group 2 leave and join, which takes whole bytes undisturbed, and kills
// the leader of a group when half of them have come.
func (s *scene) killHalfway(ctx context.Context, gid uint32, whole float64) error {
	if err := s.group(ctx, "leave"); err != nil {
		return err
	}
	before, err := s.pulled(ctx)
	if err != nil {
		return err
	}
	start, joined := time.Now(), make(chan error, 1)
	go func() { joined <- s.group(ctx, "join") }()
	for now := before; now-before < whole/2; {
		select {
		case err := <-joined: // also when ctx ends
			return errors.Join(errors.New("the join ended before half had come"), err)
		case <-time.After(100 * time.Millisecond):
		}
		if now, err = s.pulled(ctx); err != nil {
			return err
		}
	}
	leader, err := s.leader(ctx, gid)
	if err != nil {
		return err
	}
	other, err := s.leader(ctx, 3-gid)
	if err != nil {
		return err
	}
	victim := fmt.Sprint("group ", gid)
	if other == leader {
		victim = "both groups"
	}
	lost, err := pulledBy(ctx, leader)
	if err != nil {
		return err
	}
	if err := leader.Kill(); err != nil {
		return err
	}
	if err := leader.Start(); err != nil {
		return err
	}
	if err := <-joined; err != nil {
		return err
	}
	if err := s.AwaitServing(readyBound); err != nil {
		return err
	}
	after, err := s.pulled(ctx)
	if err != nil {
		return err
	}
	came := after + lost - before
	say(start, "group 2 joined though the leader of %s was killed halfway: %.0f MiB came, %.1f %% more than without that", victim, came/(1<<20), 100*(came/whole-1))
	return nil
}

// leader returns the node that leads a group.
func (s *scene) leader(ctx context.Context, gid uint32) (*harness.Node, error) {
	st, err := s.Nodes[0].Status(ctx)
	if err != nil {
		return nil, err
	}
	for _, g := range st.Groups {
		if n := s.Node(g.Leader); g.GID == gid && n != nil {
			return n, nil
		}
	}
	return nil, fmt.Errorf("group %d has no leader", gid)
}

// pulled returns how many bytes of shards the nodes have pulled since they started.
func (s *scene) pulled(ctx context.Context) (bytes float64, err error) {
	for _, n := range s.Nodes {
		b, err := pulledBy(ctx, n)
		if err != nil {
			return 0, err
		}
		bytes += b
	}
	return bytes, nil
}

func pulledBy(ctx context.Context, n *harness.Node) (bytes float64, err error) {
	m, err := n.Metrics(ctx)
	return m["shardkv_shard_pull_bytes_total"] + m["shardkv_shard_pull_again_bytes_total"], err
}
