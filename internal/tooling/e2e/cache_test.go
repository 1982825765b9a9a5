//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/adminapi"
	"shardkv/internal/diag"
	"shardkv/internal/tooling/harness"
)

// testCache is a cache, and a client of it at one node.
type testCache struct {
	*redis.Client
	t    testing.TB
	node *harness.Node
	db   int
	size int64
}

func setCache(t testing.TB, n *harness.Node, db int, size int64, flags ...string) testCache {
	t.Helper()
	args := append([]string{"cache", "set", fmt.Sprint(db), "--size", fmt.Sprint(size, "B")}, flags...)
	if _, stderr, status := n.CLI(cliBound, args...); status != 0 {
		t.Fatal(stderr)
	}
	client := redis.NewClient(&redis.Options{Addr: n.Client, DB: db, MaxRetries: -1, ReadTimeout: time.Minute, PoolSize: 250})
	t.Cleanup(func() { client.Close() })
	return testCache{client, t, n, db, size}
}

// in returns the cache for a subtest.
func (c testCache) in(t *testing.T) testCache {
	c.t = t
	return c
}

// await returns the figures once they are complete and acceptable.
func (c testCache) await(accept func(adminapi.Cache) bool) (found adminapi.Cache) {
	c.t.Helper()
	must(c.t, harness.Await(time.Minute, func(ctx context.Context) error {
		var list []adminapi.Cache
		err := c.node.Get(ctx, adminapi.PathCaches, &list)
		for _, found = range list {
			if found.DB == c.db && !found.Incomplete && accept(found) {
				return nil
			}
		}
		return fmt.Errorf("the caches are %+v (%v)", list, err)
	}))
	return found
}

func (c testCache) figures() adminapi.Cache {
	return c.await(func(adminapi.Cache) bool { return true })
}

// wantFull checks the bounds at rest, also by `space`, which reads the keys.
func (c testCache) wantFull() {
	c.t.Helper()
	used := c.awaitWithinSize().Used
	var space diag.Space
	must(c.t, harness.Await(time.Minute, func(ctx context.Context) error {
		space = diag.Space{}
		if err := c.node.Get(ctx, fmt.Sprint("/v1/space?db=", c.db), &space); err != nil || space.MissingShards > 0 {
			return fmt.Errorf("%d shards are missing (%v)", space.MissingShards, err)
		}
		return nil
	}))
	if min(used, space.Bytes) < c.size*7/10 || space.Bytes > c.size*11/10 {
		c.t.Errorf("at rest a cache of %d bytes counts %d, and space %d", c.size, used, space.Bytes)
	}
}

// cacheWriter queues commands that add so many bytes under new keys.
type cacheWriter struct {
	name         string
	conns, bytes int
	queue        func(ctx context.Context, p redis.Pipeliner)
}

func setWriter(name string, conns, depth, size int) cacheWriter {
	value := randomValue(size)
	return cacheWriter{name, conns, depth * size, func(ctx context.Context, p redis.Pipeliner) {
		for range depth {
			p.Set(ctx, rand.Text(), value, 0)
		}
	}}
}

// linesWriter sends commands in which each K is a new key and each V a value.
func linesWriter(name string, conns, size int, lines string) cacheWriter {
	value := randomValue(size)
	return cacheWriter{name, conns, size * strings.Count(lines, " V"), func(ctx context.Context, p redis.Pipeliner) {
		for line := range strings.SplitSeq(lines, "; ") {
			var args []any
			for word := range strings.FieldsSeq(line) {
				switch word {
				case "K":
					word = rand.Text()
				case "V":
					word = value
				}
				args = append(args, word)
			}
			p.Do(ctx, args...)
		}
	}}
}

var plainWriter = setWriter("plain", 4, 16, 2000)

// write adds so many bytes at full speed. No write may fail.
func (c testCache) write(w cacheWriter, bytes int64) {
	var written atomic.Int64
	var writers sync.WaitGroup
	for range w.conns {
		writers.Go(func() {
			for written.Add(int64(w.bytes)) <= bytes {
				p := c.Pipeline()
				w.queue(c.t.Context(), p)
				if _, err := p.Exec(c.t.Context()); err != nil && !c.t.Failed() {
					c.t.Errorf("%s: %v", w.name, err)
				}
			}
		})
	}
	writers.Wait()
	c.DBSize(c.t.Context()) // A pipeline is answered before all its groups have stored it. A walk waits for them, and figures do not.
}

// wantBoundedDuring watches the cache's use while work runs.
func (c testCache) wantBoundedDuring(work func()) {
	var peak int64
	var watcher sync.WaitGroup
	ctx, stop := context.WithCancel(c.t.Context())
	defer stop()
	watcher.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
			var list []adminapi.Cache
			if c.node.Get(ctx, adminapi.PathCaches, &list) == nil && len(list) == 1 && !list[0].Incomplete {
				peak = max(peak, list[0].Used)
			}
		}
	})
	work()
	stop()
	watcher.Wait()
	c.t.Logf("the peak is %.2f times the size", float64(peak)/float64(c.size))
	if peak == 0 || peak > c.size*5/4 {
		c.t.Error("want at most 1.25 times")
	}
}

// It runs alone, since most of the cache must be replaced within one client timeout.
func TestCacheStaysWithinItsBounds(t *testing.T) {
	skipIfShort(t)
	_, gateway := threeAndGateway(t)
	repliesTo(t, gateway, "MSET a 1 b 2 c 3")
	cache := setCache(t, gateway, 20, 8<<20)
	const setTwo = "redis.call('set',KEYS[1],ARGV[1])return(redis.call('set',KEYS[2],ARGV[2]))"
	value := randomValue(100_000)
	for _, w := range []cacheWriter{
		setWriter("pipelines", 8, 500, 500),
		setWriter("200 connections", 200, 1, 30_000),
		setWriter("large values", 20, 1, 400_000),
		linesWriter("collections", 50, 1000, "HSET K a V b V; ZADD K 1 V; XADD K * f V; SADD K V; RPUSH K"+strings.Repeat(" V", 40)),
		linesWriter("scripts", 100, 10_000, "EVAL "+setTwo+" 2 K K V V"),
		linesWriter("MULTI", 100, 10_000, "MULTI; SET K V; RPUSH K V; SET K V; EXEC"),
		linesWriter("MSET", 100, 5000, "MSET"+strings.Repeat(" K V", 10)),
		{"COPY and MOVE", 100, 2 * len(value), func(ctx context.Context, p redis.Pipeliner) {
			key := rand.Text()
			p.Select(ctx, 2)
			p.Set(ctx, key, value, 0)
			p.Copy(ctx, key, "{"+key+"}", cache.db, false)
			p.Move(ctx, key, cache.db)
			p.Select(ctx, cache.db)
		}},
	} {
		t.Run(w.name, func(t *testing.T) {
			cache := cache.in(t)
			cache.wantBoundedDuring(func() { cache.write(w, 2*cache.size) })
			cache.wantFull()
		})
	}
	smaller := setCache(t, gateway, cache.db, cache.size/8)
	smaller.write(plainWriter, smaller.size)
	smaller.wantFull()
	awaitReplyWith(t, gateway, "[1 2 3]", "MGET", "a", "b", "c")
	replicasEqual(t, gateway)
}

// Each way of reading has keys of its own, which only that keeps from being evicted.
func TestCacheKeepsWhatIsRead(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, gateway := threeAndGateway(t)
	cache := setCache(t, gateway, 1, 1<<20)
	follower, _ := followerOf(t, &harness.Cluster{Nodes: c.Nodes[:3]}, 1)
	const getTwo = "return{redis.call('get',ARGV[1]),redis.call('get',ARGV[2])}"
	ways := []string{
		"GET @a; GET @b", "MGET @a @b", "MULTI; GET @a; GET @b; INCR n; EXEC", "GETEX @a; SET @b v NX", "TOUCH @a @b",
		"EVAL " + getTwo + " 2 @a @b @a @b", "EVAL " + getTwo + " 1 n @a @b", "READONLY; GET @a; GET @b; READWRITE",
		"EXISTS @a; TTL @b",
	}
	conn := &harness.Client{Addr: follower.Client}
	defer conn.Close()
	conn.Do("SELECT", "1")
	const pairs = 5
	send := func(way int, lines string) (sum int64) {
		var commands [][]string
		for pair := range pairs {
			for line := range strings.SplitSeq(strings.ReplaceAll(lines, "@", fmt.Sprint(way, ".", pair)), "; ") {
				commands = append(commands, strings.Fields(line))
			}
		}
		for _, result := range conn.Pipeline(commands...) {
			must(t, result.Err)
			n, _ := result.Reply.(int64)
			sum += n
		}
		return sum
	}
	for way := range ways {
		send(way, "MSET @a old @b old")
	}
	tick := time.Tick(100 * time.Millisecond) // as often as followers report their reads
	for range 32 {
		cache.write(plainWriter, cache.size/8)
		for way, lines := range ways {
			send(way, lines)
		}
		<-tick
	}
	for way, lines := range ways {
		want := int64(2 * pairs)
		if strings.HasPrefix(lines, "EXISTS") {
			want = 0
		}
		if kept := send(way, "STRLEN @a; STRLEN @b") / int64(len("old")); kept != want {
			t.Errorf("%s: %d keys are left, want %d", lines, kept, want)
		}
	}

	cache.wantFull()
	before, err := c.LogEntries(t.Context())
	must(t, err)
	for range 100 {
		send(0, ways[0])
	}
	if after, err := c.LogEntries(t.Context()); err != nil || after > before+10 {
		t.Errorf("1,000 reads took %d log entries (%v)", after-before, err)
	}
}

func TestCacheEvictsAnOversizedKeyFirst(t *testing.T) {
	t.Parallel()
	cache := setCache(t, emptyNode(t, 16, 1, 2), 1, 1<<20)
	cache.write(plainWriter, cache.size/2)
	before := cache.figures().Used
	for i, w := range []cacheWriter{
		linesWriter("string", 1, 600_000, "SET K V"),
		linesWriter("long string", 1, 5<<20, "SET K V"),
		linesWriter("list", 1, 200_000, "RPUSH K V V V"),
	} {
		cache.write(w, int64(w.bytes))
		if f := cache.await(func(f adminapi.Cache) bool { return f.Used <= before }); f.Used != before || f.Evicted != int64(i+1) {
			t.Fatalf("%d bytes before the %s, and then %+v", before, w.name, f)
		}
	}
}

func TestCacheCommands(t *testing.T) {
	t.Parallel()
	n := emptyNode(t, 16, 1, 2)
	expectCLI(t, n, 0, "[]", "cache", "list", "-o", "json")
	for _, size := range []string{"", "0", "200", "-1MiB", "5%", "1KiB", "lots", "9999TiB"} {
		expectCLI(t, n, 2, "such as 200GiB", "cache", "set", "1", "--size="+size)
	}
	expectCLI(t, n, 2, "needs a size", "cache", "set", "1")
	expectCLI(t, n, 2, "want 0 to 254", "cache", "set", "255", "--size", "1GiB")
	expectCLI(t, n, 2, "want 0 to 254", "cache", "unset", "one")
	expectCLI(t, n, 0, "was no cache", "cache", "unset", "1")
	repliesTo(t, n, "SELECT 1", "SET watched v")
	refusedWith(t, n, "--force", "cache", "set", "1", "--size", "1GiB")
	expectCLI(t, n, 0, "warning: the disk of a", "cache", "set", "1", "--size", "900TiB", "--force")

	cache := setCache(t, n, 1, 256<<10, "--volatile")
	wantMatch(t, fmt.Sprint(repliesTo(t, n, "CONFIG GET maxmemory*", "SELECT 1", "CONFIG GET maxmemory*", "INFO")),
		"maxmemory 0 maxmemory-policy noeviction.*maxmemory 262144 maxmemory-policy volatile-lru", "maxmemory:262144", "maxmemory_policy:volatile-lru", "evicted_keys:0")
	wantMatch(t, fmt.Sprint(cache.ConfigSet(t.Context(), "maxmemory-policy", "allkeys-lru").Err()), "shardkv cache set")
	repliesTo(t, n, "GET elsewhere", "SELECT 1", "GET watched", "MGET watched a b c", "EVAL redis.call('get','watched') 0")
	cache.write(plainWriter, 3*cache.size)
	awaitWarning(t, n, "nothing can be evicted", true)
	if f := cache.figures(); f.Evicted != 0 || f.Used < 2*cache.size || f.Hits != 3 || f.Misses != 3 || !f.Volatile {
		t.Errorf("without an expiry: %+v", f)
	}

	repliesTo(t, n, "CONFIG SET notify-keyspace-events Ke")
	listener := dialRaw(t, n).send("SUBSCRIBE __keyspace@1__:watched").expect("*3 $9 subscribe $22 __keyspace@1__:watched :1")
	reader, receiver := dialTracking(t, n, "")
	reader.send("SELECT 1", "GET watched", "WATCH watched").expect("+OK $1 v +OK")
	expectCLI(t, n, 0, "without an expiry too", "cache", "set", "1", "--size", "256KiB", "--force")
	cache.write(plainWriter, 3*cache.size)
	listener.expect("*3 $7 message $22 __keyspace@1__:watched $7 evicted")
	if key := receiver.invalidation(); key != "watched" {
		t.Errorf("%q was invalidated", key)
	}
	reader.send("MULTI", "SET watched again", "EXEC").expect("+OK +QUEUED *-1")
	awaitWarning(t, n, "nothing can be evicted", false)
	cache.wantFull()
	evicted := cache.await(func(f adminapi.Cache) bool { return f.Used <= f.Size }).Evicted
	awaitReplyWith(t, n, fmt.Sprint("evicted_keys:", evicted, "\r"), "INFO", "stats")
	if got, err := n.Metric(t.Context(), `shardkv_cache_evicted_keys_total{db="1"}`); got != float64(evicted) {
		t.Errorf("the metric has %v of %d evictions (%v)", got, evicted, err)
	}
	wantMatch(t, cli(t, n, 0, "cache", "list"), `1 +256 KiB .*57.1% +any key`)
	awaitEvents(t, n, "caches/set")
}

func TestCacheEvictsKeysFromBeforeItWasSet(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := emptyNode(t, 16, 1, 2)
	expectCLI(t, n, 0, "no database is a cache", "cache", "list")
	inPipelines(t, dialPatiently(t, n), 30_000, func(i int) []any { return []any{"SET", i, strings.Repeat("v", 100)} })
	setCache(t, n, 0, 1<<20, "--force").wantFull()
}
