//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// isolateTag leaves group 2 only the shard of a hash tag, as the planner does with a large one.
func isolateTag(t *testing.T, n *harness.Node, tag string) {
	large := shardsOf(t, n, tag)[0]
	for s, owner := range cliJSON[api.Config](t, n, "config").Shards {
		want := 1
		if s == large {
			want = 2
		}
		if int(owner) != want {
			group(t, n, "move", fmt.Sprint(s), fmt.Sprint(want))
		}
	}
}

func TestCacheLendsItsRoom(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := emptyNode(t, 16, 1, 2)
	isolateTag(t, n, "{tag}")
	cache := setCache(t, n, 1, 8<<20)
	cache.fill("{tag}", 5000, 1000)
	cache.fill("{tag}large", 1, 2<<20)
	if f := cache.figures(); f.Evicted > 0 {
		t.Errorf("below its size: %+v", f)
	}
	cache.fill("{tag}more", 10_000, 1000)
	cache.wantFull()
	cache.write(plainWriter, 2*cache.size)
	cache.wantFull()
	must(t, cache.FlushDB(t.Context()).Err())
	cache.write(plainWriter, 2*cache.size)
	cache.fill("{tag}", 3000, 1000)
	cache.wantKept("{tag}", 3000)
}

func TestCacheKeepsALargeTagWhenAHostJoins(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	specs := harness.Automatic(4)
	for i := range specs {
		specs[i].Zone = ""
	}
	c := newCluster(t, harness.Settings{Shards: 32, CtrlerReplicas: 3, GroupReplicas: 3, RebalanceAfter: "2s"}, specs...)
	must(t, c.Start(c.Nodes[:3]...))
	awaitRest(t, c)
	cache := setCache(t, c.Nodes[0], 1, 32<<20)
	cache.fill("{tag}", 2500, 10_000)
	must(t, c.Nodes[3].Start())
	if groups := awaitRest(t, c).Groups; len(groups) < 2 {
		t.Fatalf("the groups are %+v", groups)
	}
	cache.fill("{tag}more", 400, 10_000)
	if f := cache.figures(); f.Evicted > 0 {
		t.Errorf("%+v", f)
	}
}

func TestCacheBesideASilentGroup(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShape(t, 8, 1, 2, harness.Spec{Name: "a", Ctrler: true, Groups: []int{2}}, harness.Spec{Name: "b", Groups: []int{1}})
	isolateTag(t, c.Nodes[0], "{tag}")
	cache := setCache(t, c.Nodes[0], 1, 4<<20)
	cache.fill("old", 1000, 1000)
	cache.fill("{tag}", 1000, 1000)
	must(t, c.Nodes[1].Pause())
	cache.fill("{tag}during", 1000, 1000)
	restartHosts(t, c.Nodes[0]) // It forgets what it has heard of the other group.
	must(t, harness.Await(time.Minute, func(ctx context.Context) error { return cache.Get(ctx, "{tag}0").Err() }))
	cache.fill("{tag}later", 500, 1000)
	must(t, c.Nodes[1].Resume())
	if f := cache.figures(); f.Evicted > 0 {
		t.Errorf("below its size: %+v", f)
	}

	must(t, c.Nodes[1].Pause())
	cache.fill("{tag}many", 20_000, 1000) // The oldest keys are out of reach, and no write may fail.
	must(t, c.Nodes[1].Resume())
	cache.wantFull()
}

// The busy keys are the oldest, and in the second case the expired ones are in another group.
func TestCacheDropsExpiredKeysFirst(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := emptyNode(t, 16, 1, 2)
	for db, tag := range []string{"", "{tag}"} {
		cache := setCache(t, n, db, 32<<20)
		cache.fill("busy", 1000, 100)
		start := time.Now()
		cache.fill(tag+"brief", 270_000, 100)
		end := time.Now().Add(2 * time.Since(start))
		cache.send(fmt.Sprint("PEXPIREAT @ ", end.UnixMilli()), tag+"brief", 270_000)
		cache.awaitExpiry(tag + "brief0")
		cache.fill("new", 1000, 10_000)
		cache.wantKept("busy", 1000)
		cache.wantKept("new", 1000)
	}
}

func (c testCache) awaitExpiry(key string) {
	must(c.t, harness.Await(2*time.Minute, func(context.Context) error {
		if c.missing([]string{key}) == 0 {
			return fmt.Errorf("%s has not expired", key)
		}
		return nil
	}))
}

func TestCacheRestoresAHashWithExpiredFields(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	source := setCache(t, emptyNode(t, 16, 1), 1, 64<<20)
	const hashes = 10 // Each has its lasting fields in other records.
	for i := range hashes {
		source.send(fmt.Sprintf("HSET hash%d @ v", i), fmt.Sprint("lasting", i), 2)
		args := []any{"HSETEX", fmt.Sprint("hash", i), "EX", 5, "FIELDS", 3000}
		for field := range 3000 {
			args = append(args, field, "v")
		}
		must(t, source.Do(t.Context(), args...).Err())
	}
	source.fill("timer", 1, 1, "EX", 5)
	dir := filepath.Join(t.TempDir(), "backup")
	wantBackup(t, source.node, 0, "", "create", dir)
	source.awaitExpiry("timer0")

	cache := setCache(t, emptyNode(t, 16, 1), 1, 64<<20)
	for _, args := range [][]string{{"restore", dir}, {"restore", dir, "--match", "*"}} {
		wantBackup(t, cache.node, 0, "", args...)
		for i := range hashes {
			if length := cache.HLen(t.Context(), fmt.Sprint("hash", i)); length.Val() != 2 {
				t.Errorf("%v: %v", args, length)
			}
		}
		must(t, cache.FlushDB(t.Context()).Err())
	}
}

func TestCacheTooSmallForACopy(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	source := setCache(t, emptyNode(t, 16, 1), 0, 64<<20)
	source.fill("key", 2000, 1000)
	dir := filepath.Join(t.TempDir(), "backup")
	wantBackup(t, source.node, 0, "", "create", dir)
	dump := []byte("REDIS0009")
	for i := range 5000 {
		dump = fmt.Appendf(dump, "\x00\x04%04d\x3c%060d", i, i)
	}
	file := filepath.Join(t.TempDir(), "dump.rdb")
	must(t, os.WriteFile(file, append(dump, "\xff\x00\x00\x00\x00\x00\x00\x00\x00"...), 0o600))
	n := emptyNode(t, 16, 1)
	for _, args := range [][]string{{"backup", "restore", dir}, {"backup", "restore", dir, "--match", "*"}, {"import", file, "--force"}} {
		for _, size := range []int64{64 << 10, 64 << 20} {
			must(t, setCache(t, n, 0, size).FlushDB(t.Context()).Err())
			_, stderr, status := n.CLI(cliBound, args...)
			if status != 0 || strings.Contains(stderr, "evicted") != (size < source.size) {
				t.Errorf("%v into %d bytes: status %d, %s", args, size, status, stderr)
			}
		}
	}

	// Without --force, an import fails if it may have lost keys without an expiry.
	must(t, setCache(t, n, 0, 64<<20).FlushDB(t.Context()).Err())
	expectCLI(t, n, 0, "5,000 copied", "import", file)
	must(t, setCache(t, n, 0, 64<<10).FlushDB(t.Context()).Err())
	refusedWith(t, n, "may have lost imported keys", "import", file)
	dump = []byte("REDIS0009")
	for i := range 5000 {
		dump = fmt.Appendf(dump, "\xfc\x00\x00\x00\x00\x00\x03\x00\x00\x00\x04%04d\x3c%060d", i, i) // expires in 2074
	}
	must(t, os.WriteFile(file, append(dump, "\xff\x00\x00\x00\x00\x00\x00\x00\x00"...), 0o600))
	expectCLI(t, n, 0, "evicted", "import", file, "--replace")
}

func TestCacheResize(t *testing.T) {
	t.Parallel()
	n := emptyNode(t, 16, 1, 2)
	refusedWith(t, n, "is no cache", "cache", "resize", "1", "--size", "1MiB")
	expectCLI(t, n, 2, "resize needs a size", "cache", "resize", "1")
	cache := setCache(t, n, 1, 1<<20, "--volatile")
	cache.fill("lasting", 4000, 1000)
	awaitWarning(t, n, "shardkv cache resize 1", true)
	expectCLI(t, n, 0, "2.0 MiB, and may evict keys with an expiry", "cache", "resize", "1", "--size", "2MiB")
	refusedWith(t, n, "add --volatile", "cache", "set", "1", "--size", "3MiB")
	request := adminapi.CacheRequest{DB: new(1), Size: 3 << 20}
	wantMatch(t, fmt.Sprint(n.Post(t.Context(), adminapi.PathCacheSet, request, new(adminapi.CacheChanged))), "add --volatile")
	if f := cache.figures(); f.Size != 2<<20 || !f.Volatile || f.Evicted > 0 {
		t.Errorf("%+v", f)
	}
	expectCLI(t, n, 0, "may evict any key", "cache", "set", "1", "--size", "3MiB", "--force")
	expectCLI(t, n, 0, "may evict any key", "cache", "set", "1", "--size", "1MiB")

	setCache(t, n, 2, 1<<20, "--volatile").fill("expiring", 3000, 10, "EX", 9000)
	repliesTo(t, n, "SELECT 2", "SET lasting v")
	refusedWith(t, n, "add --volatile", "cache", "set", "2", "--size", "1MiB")
	repliesTo(t, n, "SELECT 2", "DEL lasting")
	expectCLI(t, n, 0, "may evict any key", "cache", "set", "2", "--size", "1MiB")
}

func TestCacheUseInInfo(t *testing.T) {
	t.Parallel()
	cache := setCache(t, emptyNode(t, 16, 1, 2), 1, 1<<20)
	wantMatch(t, cache.Info(t.Context(), "memory").Val(), "used_memory:0\r", "used_memory_human:0B")
	cache.fill("key", 10, 1020)
	wantMatch(t, cache.Info(t.Context()).Val(), "used_memory:10240\r", "used_memory_human:10.00K")
	wantMatch(t, fmt.Sprint(repliesTo(t, cache.node, "INFO memory")), `used_memory:\d{7}`)
}
