//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

func queueKeys(queue string) (keys []string) {
	for i := range 20 {
		keys = append(keys, fmt.Sprintf("%s:%d", queue, i))
	}
	return keys
}

func shardsOf(t *testing.T, n *harness.Node, keys ...string) (shards []int) {
	t.Helper()
	for _, key := range keys {
		var at api.Location
		must(t, n.Get(t.Context(), "/v1/locate?key="+key, &at))
		if want := int(shard.Slot([]byte(key))); at.Slot != want {
			t.Errorf("%s is shown in slot %d, want Redis's %d", key, at.Slot, want)
		}
		shards = append(shards, at.Shard)
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}

func withFamilies(s harness.Spec, families string) harness.Spec {
	s.Env = []string{"SHARDKV_CLUSTER_KEY_FAMILIES=" + families}
	return s
}

// A cluster-aware client sends a key of a family to the node of its Redis slot, which may be the wrong one.
func TestFamiliesUnderRedirect(t *testing.T) {
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 64, CtrlerReplicas: 3, GroupReplicas: 3, Redirect: true}, harness.Three(1, 2, 3)...)
	must(t, c.Start())
	must(t, c.AwaitServing(3*formBound))
	keys, ctx := queueKeys("bull:mail"), t.Context()
	if shards := shardsOf(t, c.Nodes[0], append(keys, "{mail}")...); len(shards) != 1 {
		t.Fatalf("a queue is in the shards %v", shards)
	}
	if shards := shardsOf(t, c.Nodes[0], queueKeys("rq:job")...); len(shards) != 1 {
		t.Errorf("the jobs of RQ are in the shards %v", shards)
	}
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{c.Nodes[0].Client}, MaxRedirects: 5})
	defer client.Close()
	for _, key := range keys {
		must(t, client.RPush(ctx, key, "a").Err())
		must(t, client.Eval(ctx, "return redis.call('rpush', KEYS[1], 'b')", []string{key}).Err())
		_, err := client.TxPipelined(ctx, func(tx redis.Pipeliner) error { return tx.RPush(ctx, key, "c").Err() })
		must(t, err)
		must(t, client.BLPop(ctx, 0, key).Err())
		if got, err := client.LRange(ctx, key, 0, -1).Result(); !slices.Equal(got, []string{"b", "c"}) {
			t.Fatalf("%s is %q: %v", key, got, err)
		}
		if slot := client.ClusterKeySlot(ctx, key).Val(); slot != int64(shard.Slot([]byte(key))) {
			t.Errorf("CLUSTER KEYSLOT %s is %d", key, slot)
		}
	}
	if err := dial(t, c.Nodes[0]).SUnion(ctx, keys...).Err(); !strings.HasPrefix(fmt.Sprint(err), "CROSSSLOT") {
		t.Errorf("SUNION of several slots: %v", err)
	}
}

func TestBackupsCrossFamilies(t *testing.T) {
	t.Parallel()
	src := emptyNode(t, 16, 1, 2)
	own := startShape(t, 16, 1, 2, withFamilies(harness.Three(1, 2)[0], `[["jobs:{}:*"]]`)).Nodes[0]
	none := startShape(t, 16, 1, 2, withFamilies(harness.Three(1, 2)[0], `[]`)).Nodes[0]
	bull, jobs := queueKeys("bull:mail"), queueKeys("jobs:mail")
	reads := []string{"DBSIZE", "MGET " + strings.Join(bull, " ")}
	for _, key := range slices.Concat(bull, jobs) {
		repliesTo(t, src, "SET "+key+" old")
		reads = append(reads, "GET "+key)
	}

	points, backup := filepath.Join(t.TempDir(), "points"), filepath.Join(t.TempDir(), "backup")
	follower := runFollower(t, src.HTTP, points, "1h")
	awaitListed(t, src, points, 40, 40)
	repliesTo(t, src, "MSET "+bull[0]+" new "+jobs[0]+" new", "DEL "+bull[1]+" "+jobs[1])
	awaitListed(t, src, points, 40, 38)
	_, err := follower.End(syscall.SIGTERM)
	must(t, err)
	wantBackup(t, own, 0, "", "restore", points, "--at", "latest")
	wantSameReplies(t, src, own, reads...)
	wantBackup(t, own, 0, "", "create", backup)
	wantBackup(t, none, 0, "", "restore", backup)
	wantSameReplies(t, src, none, reads...)
	if len(shardsOf(t, own, jobs...)) != 1 || len(shardsOf(t, own, bull...)) == 1 || len(shardsOf(t, none, jobs...)) == 1 {
		t.Error("the keys are not where their new clusters' families put them")
	}

	// A file that differs changes nothing, and draws a warning.
	own.Spec = withFamilies(own.Spec, `[["bull:{}:*"]]`)
	restartWith(t, own, own.Bin)
	wantSameReplies(t, src, own, reads...)
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		if s, err := own.Status(ctx); !strings.Contains(fmt.Sprint(s.Warnings, s.Problems), "cluster.key_families") {
			return fmt.Errorf("the warnings are %q: %v", s.Warnings, err)
		}
		return nil
	}))
}
