//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

const colocateBound = 100 * time.Second

// relatedKeys are the keys that relatedWrites keeps using together.
var relatedKeys = [][]string{
	{"queues", "queue:mail", "queue:low", "queue:reports"},
	{"critical", "normal", "bulk", "later"},
	{"declared", "undeclared", "total"},
}

// relatedWrites has a MULTI on a key that all queues share, a pop over several lists, a script with
// undeclared keys and one for each job, and writes to random accounts.
func relatedWrites() [][][]string {
	const script = `for _, key in ipairs({KEYS[1], 'undeclared', 'total', ARGV[1]}) do redis.call('incr', key) end`
	queue := relatedKeys[0][1+rand.N(3)]
	account := func() string { return fmt.Sprint("account:", rand.N(400)) }
	return [][][]string{
		{{"MULTI"}, {"SADD", "queues", queue}, {"LPUSH", queue, "job"}, {"EXEC"}},
		{{"LPUSH", "later", "job"}},
		{slices.Concat([]string{"BRPOP"}, relatedKeys[1], []string{"1"})},
		{{"EVAL", script, "1", "declared", fmt.Sprint("job:", rand.Uint64())}},
		{{"MULTI"}, {"INCR", account()}, {"DECR", account()}, {"EXEC"}},
	}
}

func startRelatedWrites(t *testing.T, nodes ...*harness.Node) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() {
			client := &harness.Client{Addr: n.Client}
			defer client.Close()
			for wake.Sleep(ctx, 20*time.Millisecond) {
				for _, pipeline := range relatedWrites() {
					for _, result := range client.Pipeline(pipeline...) {
						if result.Err != nil {
							t.Errorf("%q: %v", pipeline, result.Err)
							return
						}
					}
				}
			}
		})
	}
	return sync.OnceFunc(func() {
		cancel()
		wg.Wait()
	})
}

// Related keys that are in no family move into one group each, and no other shard moves.
func TestAutoColocates(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	specs := harness.Automatic(4)
	for i := range specs {
		specs[i] = withFamilies(specs[i], `[["bull:{}:*"], ["queues", "queue:default"], ["unacked", "unacked_index"]]`)
	}
	c := newCluster(t, harness.Settings{Shards: 256, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, c.Start())
	awaitRest(t, c)
	n := c.Nodes[0]
	var sets [][]int
	for _, keys := range relatedKeys {
		sets = append(sets, shardsOf(t, n, keys...))
	}
	owners := func() []uint32 {
		var config api.Config
		must(t, n.Get(t.Context(), "/v1/config", &config))
		return config.Shards
	}
	apart := func() (count int) {
		now := owners()
		for _, set := range sets {
			if slices.ContainsFunc(set, func(id int) bool { return now[id] != now[set[0]] }) {
				count++
			}
		}
		return count
	}
	before := owners()
	parted := apart() // It depends on the order in which the groups have joined.
	if parted == 0 {
		t.Fatalf("each of %v is in one group from the start: choose other keys", sets)
	}

	cli(t, n, 0, "rebalance", "pause")
	start := time.Now()
	stop := startRelatedWrites(t, c.Nodes[0], c.Nodes[3])
	defer stop()
	await := func(what string, done func() bool) {
		t.Helper()
		for !done() {
			if time.Since(start) > colocateBound || !wake.Sleep(t.Context(), time.Second) {
				t.Fatalf("no %s within %v:\n%s", what, colocateBound, cli(t, n, 0, "events"))
			}
		}
		t.Logf("%s after %v", what, time.Since(start).Round(time.Second))
	}
	await("plan", func() bool { return strings.Contains(cli(t, n, 0, "status"), "commit together") })
	if !slices.Equal(before, owners()) {
		t.Error("shards have moved while the planner was paused")
	}
	cli(t, n, 0, "rebalance", "resume")
	await("moves", func() bool { return apart() == 0 })
	awaitRest(t, c)
	stop()
	for id, gid := range owners() {
		if gid != before[id] && !slices.Contains(slices.Concat(sets...), id) {
			t.Errorf("shard %d has moved, which is not in %v", id, sets)
		}
	}
	if events := cli(t, n, 0, "events"); strings.Count(events, "cluster.colocate") < parted {
		t.Errorf("the events do not explain the moves:\n%s", events)
	}

	cli(t, n, 0, "group", "leave", fmt.Sprint(owners()[sets[0][0]]))
	awaitRest(t, c)
	if apart() > 0 {
		t.Errorf("a group that left has parted one of %v", sets)
	}
}
