//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// keepWriting adds keys at full speed, whatever the outcome.
func (c testCache) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for ctx.Err() == nil {
			p := c.Pipeline()
			plainWriter.queue(ctx, p)
			p.Exec(ctx)
		}
	})
	return func() {
		cancel()
		writer.Wait()
	}
}

func TestCacheGoesOnThroughChanges(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, gateway := threeAndGateway(t)
	cache := setCache(t, gateway, 1, 2<<20)
	cache.write(plainWriter, 2*cache.size)
	restart := func(t *testing.T, nodes ...*harness.Node) {
		killEach(t, nodes...)
		must(t, c.Start(nodes...))
		must(t, c.AwaitServing(time.Minute))
	}
	for _, change := range []struct {
		name string
		make func(*testing.T)
	}{
		{"election", func(t *testing.T) { restart(t, leader(t, c, 1)) }},
		{"moves", func(t *testing.T) {
			group(t, gateway, "leave", "2")
			group(t, gateway, "join", "2")
		}},
		{"restart", func(t *testing.T) { restart(t, c.Nodes[:3]...) }},
		{"backup", func(t *testing.T) { wantBackup(t, gateway, 0, "", "create", filepath.Join(t.TempDir(), "backup")) }},
	} {
		t.Run(change.name, func(t *testing.T) {
			cache := cache.in(t)
			change.make(t)
			cache.wantFull()
			cache.wantBoundedDuring(func() {
				defer cache.keepWriting()()
				change.make(t)
				cache.write(plainWriter, cache.size)
			})
			cache.wantFull()
		})
	}
	replicasEqual(t, gateway)
}

// The keys fit the share of either group, but not that of the last shard to leave.
func TestCacheKeepsOneLargeShardThroughMoves(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := emptyNode(t, 16, 1, 2)
	large := shardsOf(t, n, "{tag}")[0]
	moveTo := func(gid, s int) {
		if int(cliJSON[api.Config](t, n, "config").Shards[s]) != gid {
			group(t, n, "move", fmt.Sprint(s), fmt.Sprint(gid))
		}
	}
	cache := setCache(t, n, 1, 1<<20)
	inPipelines(t, cache.Client, 300, func(i int) []any { return []any{"SET", fmt.Sprint("{tag}", i), randomValue(1000)} })
	moveTo(2, large)
	for s := range 16 {
		if s != large {
			moveTo(1, s)
		}
	}
	moveTo(1, large)
	if f := cache.figures(); f.Evicted > 0 {
		t.Errorf("%+v", f)
	}
}

// A leader that is cut off while it evicts must take no key when it returns.
func TestCacheUnsetIsFinal(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, gateway := threeAndGateway(t)
	cache := setCache(t, gateway, 1, 256<<10)
	stop := cache.keepWriting()
	cache.write(plainWriter, 2*cache.size)
	former := leader(t, c, 1)
	must(t, former.Pause())
	cli(t, gateway, 0, "cache", "unset", "1")
	stop()
	cache.write(plainWriter, 2*cache.size)
	keys, err := cache.Keys(t.Context(), "*").Result()
	must(t, err)

	must(t, former.Resume())
	group(t, gateway, "leave", "2")
	cache.write(plainWriter, 2*cache.size)
	if left, err := cache.Exists(t.Context(), keys...).Result(); int(left) != len(keys) || left < 256 {
		t.Errorf("%d of %d keys are left (%v)", left, len(keys), err)
	}
	replicasEqual(t, gateway)
}

func TestCacheUnsetWaitsForEveryGroup(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShape(t, 4, 1, 2, harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "b", Groups: []int{2}})
	setCache(t, c.Nodes[0], 1, 1<<20)
	must(t, c.Nodes[1].Pause())
	refusedWith(t, c.Nodes[0], "group 2 has not confirmed", "cache", "unset", "1")
	must(t, c.Nodes[1].Resume())
	cli(t, c.Nodes[0], 0, "cache", "unset", "1")
}

// The ctrler is recovered from a replica that has missed the unset. Only the gateway knows of it.
func TestCacheUnsetOutlastsARecovery(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, gateway := threeAndGateway(t)
	a := c.Nodes[0]
	setCache(t, gateway, 1, 1<<20)
	killEach(t, a)
	cli(t, gateway, 0, "cache", "unset", "1")
	killEach(t, c.Nodes[1:3]...)
	must(t, a.Start())
	recovery := []string{"ctrler", "recover", "--from", "a"}
	awaitOpen(t, a, recovery...)
	cli(t, a, 0, append(recovery, acceptLoss)...)
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if got := fmt.Sprint(repliesTo(t, a, "SELECT 1", "CONFIG GET maxmemory-policy")); !strings.Contains(got, "noeviction") {
			return fmt.Errorf("the policy is %s", got)
		}
		return nil
	}))
}

func TestCacheOnAShortDisk(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := emptyNode(t, 16, 1)
	cache := setCache(t, n, 1, 1<<20)
	cache.write(plainWriter, 2*cache.size)
	setDiskShort(t, n, cache.Client, true)
	cache.wantFull()
	cache = setCache(t, n, 1, cache.size/2)
	cache.wantFull()
	setDiskShort(t, n, cache.Client, false)
	cache.write(plainWriter, 2*cache.size)
	cache.wantFull()
}

// The cache also holds the marker of the restore, and is smaller than the collections.
func TestCacheTakesARestore(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const elements = 3000
	source := setCache(t, emptyNode(t, 16, 1), backup.MarkerDB, 64<<20)
	source.write(plainWriter, 4<<20)
	value := randomValue(1000)
	inPipelines(t, source.Client, elements, func(int) []any { return []any{"RPUSH", "list", value} })
	inPipelines(t, source.Client, elements, func(i int) []any { return []any{"HSET", "hash", i, value} })
	dir := filepath.Join(t.TempDir(), "backup")
	wantBackup(t, source.node, 0, "", "create", dir)

	cache := setCache(t, emptyNode(t, 16, 1), backup.MarkerDB, 1<<20)
	wantBackup(t, cache.node, 0, "", "restore", dir)
	for _, length := range []*redis.IntCmd{cache.LLen(t.Context(), "list"), cache.HLen(t.Context(), "hash")} {
		if n, err := length.Result(); err != nil || n != 0 && n != elements {
			t.Errorf("a part is left: %v", length)
		}
	}
	if cache.figures().Evicted == 0 {
		t.Error("nothing was evicted")
	}
}

// The cache turns over while the script runs, so the keys that it has read become the oldest.
func TestCacheLetsALongScriptFinish(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	cache := setCache(t, emptyNode(t, 16, 1, 2), 1, 128<<10)
	cache.write(plainWriter, cache.size)
	defer cache.keepWriting()()
	const script = `
		local keys = redis.call('keys', '*')
		for _, key in ipairs(ARGV[1] == 'all' and keys or KEYS) do redis.call('strlen', key) end
		for i = 1, 3e6 do end
		return redis.call('incr', KEYS[1])`
	for _, reads := range []string{"declared", "all"} {
		keys := []string{rand.Text()}
		for i := range 10 {
			keys = append(keys, fmt.Sprint(keys[0], i))
			must(t, cache.Set(t.Context(), keys[i+1], i, 0).Err())
		}
		if n, err := cache.Eval(t.Context(), script, keys, reads).Int(); n != 1 {
			t.Errorf("reading %s keys: %d, %v", reads, n, err)
		}
	}
	if cache.figures().Evicted == 0 {
		t.Error("nothing was evicted")
	}
}
