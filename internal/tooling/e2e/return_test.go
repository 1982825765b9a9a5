//go:build e2e

package e2e

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"shardkv/internal/shard"
	recorded "shardkv/internal/tooling/chaos/load"
	"shardkv/node/api"
)

const (
	returnClients = 8
	returnSettle  = 60 * time.Second // for what was not waited for; the bar is TestChurn's
)

// TestThereAndBack moves one shard to another group and back, in every other
// round before it has arrived, while clients work on keys of that shard: every
// history is legal, and all replicas are equal at the end.
func TestThereAndBack(t *testing.T) {
	skipIfShort(t)
	c := three(t, 1, 2)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	const tag = "{travels}" // in the name of each key: all are on one shard
	id := shard.Of([]byte(tag), c.Shards)
	l := recorded.StartNamed(tag, returnClients, seed, targets(c))
	var at api.Config
	must(t, c.Nodes[0].Get(t.Context(), "/v1/config", &at))
	home := at.Shards[id]
	away := 3 - home
	start := time.Now()
	times := rounds(16, 100)
	for round := range times {
		n := c.Nodes[round%len(c.Nodes)]
		for _, to := range []uint32{away, home} {
			args := []string{"move", fmt.Sprint(id), fmt.Sprint(to)}
			if round%2 == 0 {
				group(t, n, args...)
			} else {
				cli(t, n, 0, append([]string{"group"}, args...)...)
			}
		}
	}
	must(t, c.AwaitServing(returnSettle))
	t.Logf("there and back %d times in %v", times, time.Since(start).Round(time.Millisecond))
	if num := newest(t, c.Nodes[0]); num != at.Num+uint64(2*times) {
		t.Errorf("%d moves led from config %d to %d", 2*times, at.Num, num)
	}
	if acked := judgeRecorded(t, l); acked < int64(10*times) {
		t.Errorf("only %d operations in %d rounds: too little load to mean anything", acked, times)
	}
	replicasEqual(t, c.Nodes[0])
}
