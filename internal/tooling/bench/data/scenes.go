package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/bench/load"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// move has a group join, and then leave and join beside clients: half of all data moves each time.
func move(ctx context.Context, s *scene) error {
	if err := s.group(ctx, "leave"); err != nil {
		return err
	}
	keys := 2 * s.mib << 20 / s.value
	if err := s.fill(ctx, s.value, keys); err != nil {
		return err
	}
	start, before := time.Now(), s.disk(1)
	if err := s.group(ctx, "join"); err != nil {
		return err
	}
	took := time.Since(start)
	say(start, "group 2 joined, no clients: %.1f MiB/s", float64(s.mib)/took.Seconds())
	left := time.Now()
	err := harness.Await(copyBound, func(context.Context) error {
		if now := s.disk(1); now > before-before*4/10 {
			return fmt.Errorf("the files of group 1 take %d MiB, before %d", now>>20, before>>20)
		}
		return nil
	})
	if err != nil {
		return err
	}
	say(left, "group 1 has given back 80 %% of the disk space of what left it")

	var joined api.Config
	if err := s.Nodes[0].Get(ctx, "/v1/config", &joined); err != nil {
		return err
	}
	moves := func(key []byte) bool { return joined.Shards[shard.Of(key, shards)] == 2 }
	if err := s.moveBeside(ctx, "leave", s.beside(keys), moves); err != nil {
		return err
	}
	if err := s.settle(ctx); err != nil {
		return err
	}
	return s.moveBeside(ctx, "join", s.beside(keys), moves) // it is given the same shards again
}

// moveBeside has group 2 join or leave beside clients at half of their full speed.
func (s *scene) moveBeside(ctx context.Context, verb string, sp load.Spec, moves func(key []byte) bool) error {
	half, quiet, err := s.baseline(ctx, sp)
	if err != nil {
		return err
	}
	var took time.Duration
	start := time.Now()
	m, err := s.during(ctx, sp, half, moves, func() error {
		err := s.group(ctx, verb)
		took = time.Since(start)
		return err
	})
	if err != nil {
		return err
	}
	fmt.Printf("%7.1f s  %s of group 2 under load: %.1f MiB/s; clients got %.0f SETs a second, %d errors\n",
		took.Seconds(), verb, float64(s.mib)/took.Seconds(), float64(m.those.Count()+m.rest.Count())/took.Seconds(), m.failed)
	fmt.Printf("           p99 %.1f ms on shards that stayed (%.1f times that without a move), %.1f ms on those that moved; slowest %.0f ms\n",
		millis(m.rest.Quantile(0.99)), float64(m.rest.Quantile(0.99))/float64(quiet), millis(m.those.Quantile(0.99)), millis(max(m.those.Max(), m.rest.Max())))
	return nil
}

// group has group 2 join or leave, and waits until its shards have moved.
func (s *scene) group(ctx context.Context, verb string) error {
	return s.command(ctx, "group", verb, "2", "--wait", "--timeout", copyBound.String())
}

// disk returns the bytes that the files of a group take on all nodes.
func (s *scene) disk(gid int) (size int64) {
	for _, n := range s.Nodes {
		walkFiles(filepath.Join(n.Dir, "groups", fmt.Sprint(gid), "rows"), func(_ string, bytes int64) { size += bytes })
	}
	return size
}

// wipe kills a node and deletes its disk, and starts it again under load.
func wipe(ctx context.Context, s *scene) error {
	keys := s.mib << 20 / s.value
	if err := s.fill(ctx, s.value, keys); err != nil {
		return err
	}
	lost := s.Nodes[2]
	sp := s.beside(keys)
	sp.Addrs = sp.Addrs[:2]
	half, quiet, err := s.baseline(ctx, sp)
	if err != nil {
		return err
	}
	// Not in the measured time: the elections, and the deletion on a disk that all nodes share.
	if err := errors.Join(lost.Kill(), lost.Wipe(), s.AwaitServing(readyBound)); err != nil {
		return err
	}
	var took time.Duration
	m, err := s.during(ctx, sp, half, nil, func() error {
		if err := lost.Start(); err != nil {
			return err
		}
		start := time.Now()
		err := harness.Await(copyBound, s.whole)
		took = time.Since(start)
		return err
	})
	if err != nil {
		return err
	}
	fmt.Printf("%7.1f s  until every replica of the wiped node votes; p99 %.1f ms (%.1f times that before), %d errors\n",
		took.Seconds(), millis(m.rest.Quantile(0.99)), float64(m.rest.Quantile(0.99))/float64(quiet), m.failed)
	return nil
}

// whole returns nil if every replica of every group is an answering voter.
func (s *scene) whole(ctx context.Context) error {
	st, err := s.Nodes[0].Status(ctx)
	if err != nil {
		return err
	}
	for _, g := range st.Groups {
		voters := 0
		for _, r := range g.Servers {
			if r.Voter && r.Alive {
				voters++
			}
		}
		if voters != len(s.Nodes) {
			return fmt.Errorf("group %d has %d voters", g.GID, voters)
		}
	}
	return nil
}

// settled is how long no table comes or goes once all merges are made.
const settled = 5 * time.Second

// settle waits until the nodes have merged their tables.
func (s *scene) settle(ctx context.Context) error {
	var patterns []string
	for _, n := range s.Nodes {
		patterns = append(patterns, filepath.Join(n.Dir, "groups", "*", "rows", "*", "*.sst"))
	}
	return settle(ctx, patterns...)
}

// settle waits until the same files keep matching the patterns.
func settle(ctx context.Context, patterns ...string) error {
	start, since, before := time.Now(), time.Now(), ""
	for time.Since(since) < settled {
		if err := pause(ctx, settled/10); err != nil {
			return err
		}
		names := ""
		for _, pattern := range patterns {
			tables, err := filepath.Glob(pattern)
			if err != nil {
				return err
			}
			names += fmt.Sprint(tables)
		}
		if names != before {
			before, since = names, time.Now()
		}
	}
	say(start, "waited until all tables were merged")
	return nil
}
