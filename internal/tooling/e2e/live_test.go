//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// liveShard is the shard of a hash tag, which moves between groups 1 and 2.
type liveShard struct {
	t   testing.TB
	c   *harness.Cluster
	tag string
}

func startLiveShard(t testing.TB, shards int, specs []harness.Spec) liveShard {
	c := newCluster(t, harness.Settings{Shards: shards, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, c.Start())
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		s, err := c.Nodes[0].Status(ctx)
		if len(s.Groups) != 2 || !s.Groups[0].InConfig || !s.Groups[1].InConfig {
			return fmt.Errorf("not both groups have joined (%v)", err)
		}
		return nil
	}))
	must(t, c.AwaitServing(leaderBound))
	return liveShard{t, c, "{live}"}
}

// fill writes so many MiB, in values of 4 KiB that do not compress.
func (s liveShard) fill(mib int) (keys int) {
	conn := &harness.Client{Addr: s.c.Nodes[0].Client}
	defer conn.Close()
	for value := make([]byte, 4<<10); keys < mib<<8; {
		var commands [][]string
		for range 128 {
			rand.Read(value)
			commands, keys = append(commands, []string{"SET", fmt.Sprint(s.tag, "bulk", keys), string(value)}), keys+1
		}
		must(s.t, harness.Await(time.Minute, func(context.Context) error {
			for _, r := range conn.Pipeline(commands...) {
				if r.Err != nil {
					return r.Err
				}
			}
			return nil
		}))
	}
	return keys
}

func (s liveShard) id() shard.ID { return shard.Of([]byte(s.tag), s.c.Shards) }

// giveTo changes the shard's owner, and says whether it was another group.
func (s liveShard) giveTo(gid int) bool {
	_, _, status := s.c.Nodes[0].CLI(time.Minute, "group", "move", fmt.Sprint(s.id()), fmt.Sprint(gid))
	return status == 0
}

// startMove gives the shard to the other group.
func (s liveShard) startMove() {
	if !s.giveTo(1) && !s.giveTo(2) {
		s.t.Fatal("neither group takes the shard")
	}
}

// awaitMove calls look a few times a second until nothing moves.
func (s liveShard) awaitMove(look func(context.Context)) {
	tick := time.Tick(200 * time.Millisecond)
	must(s.t, harness.Await(15*time.Minute, func(ctx context.Context) error {
		<-tick
		look(ctx)
		return s.c.Nodes[0].Serving(ctx)
	}))
}

// metric adds up a series over all nodes.
func (s liveShard) metric(name string) (sum float64) {
	for _, n := range s.c.Nodes {
		v, err := n.Metric(s.t.Context(), "shardkv_"+name)
		must(s.t, err)
		sum += v
	}
	return sum
}

// write runs one client of each node, with values of a size, until stop. No command
// may fail. stop checks what they left and returns the time of the slowest one.
func (s liveShard) write(name string, size, keys int) (stop func() time.Duration) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	var mu sync.Mutex
	var slowest time.Duration
	for _, n := range s.c.Nodes {
		wg.Go(func() {
			conn := &harness.Client{Addr: n.Client}
			defer conn.Close()
			do := func(want any, args ...string) {
				start := time.Now()
				if got, _, err := conn.Do(args...); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
					s.t.Errorf("%s %s: %.20v, %v; want %.20v", args[0], args[1], got, err, want)
				}
				mu.Lock()
				defer mu.Unlock()
				slowest = max(slowest, time.Since(start))
			}
			prefix, want := s.tag+name+n.Name, map[string]any{}
			for i := 1; ctx.Err() == nil && !s.t.Failed(); i++ {
				key, old := fmt.Sprint(prefix, i%keys), fmt.Sprint(prefix, i/2%keys)
				value := strconv.Itoa(i) + strings.Repeat("v", size)
				do("OK", "SET", key, value)
				do(i, "INCR", prefix)
				do("OK", "SET", key+"ttl", "v", "PX", "100")
				if want[key], want[prefix] = value, i; want[old] != nil {
					do(1, "DEL", old)
					want[old] = nil
				}
			}
			for key, value := range want {
				if !s.t.Failed() {
					do(value, "GET", key)
				}
			}
		})
	}
	s.t.Cleanup(wg.Wait)
	return func() time.Duration {
		cancel()
		wg.Wait()
		return slowest
	}
}

// TestLiveMove moves a shard under clients, for longer than they would wait.
func TestLiveMove(t *testing.T) {
	t.Parallel()
	specs := harness.Three(1, 2)
	for i := range rounds(len(specs), 0) {
		specs[i].Extra = "[migration]\npull_rate = \"2MiB/s\"\n"
	}
	s := startLiveShard(t, 4, specs)
	keys, n := s.fill(rounds(14, 1024)), s.c.Nodes[0]
	pauses, paused := s.metric("shard_move_pause_seconds_count"), s.metric("shard_move_pause_seconds_sum")
	stop, start, shown := s.write("small", 100, 2000), time.Now(), false
	s.startMove()
	s.awaitMove(func(ctx context.Context) {
		var list []api.Migration
		if !shown && n.Get(ctx, "/v1/migrations", &list) == nil && len(list) == 1 {
			shown = list[0].Phase == "copy" && list[0].Bytes > 0 && list[0].BytesPerSecond > 0 && list[0].SecondsLeft > 0
		}
	})
	t.Logf("moved in %v, slowest command %v, pause %.3f s", time.Since(start), stop(), s.metric("shard_move_pause_seconds_sum")-paused)
	if pauses = s.metric("shard_move_pause_seconds_count") - pauses; !shown || pauses != 1 {
		t.Errorf("progress shown: %v; %v pauses recorded, want 1", shown, pauses)
	}
	client := dial(t, n)
	for pattern, want := range map[string]int{"*bulk*": keys, "*ttl": 0} {
		must(t, harness.Await(2*time.Minute, func(ctx context.Context) error {
			got, it := map[string]bool{}, client.Scan(ctx, 0, pattern, 1000).Iterator()
			for key := range it.Vals(ctx) {
				got[key] = true
			}
			if len(got) != want {
				return fmt.Errorf("%d keys match %s, want %d (%v)", len(got), pattern, want, it.Err())
			}
			return it.Err()
		}))
	}
	replicasEqual(t, n)
}

// TestLiveMoveOutrun moves a shard whose writers are faster than its copy.
func TestLiveMoveOutrun(t *testing.T) {
	skipIfShort(t)
	s := startLiveShard(t, 4, harness.Three(1, 2))
	s.fill(rounds(4, 64))
	stops := []func() time.Duration{s.write("x", 900_000, 20), s.write("y", 900_000, 20), s.write("z", 100_000, 100)}
	s.startMove()
	s.awaitMove(func(context.Context) {})
	for _, stop := range stops {
		t.Logf("slowest command %v", stop())
	}
	replicasEqual(t, s.c.Nodes[0])
}
