//go:build e2e

package e2e

import (
	"container/list"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/adminapi"
	"shardkv/internal/tooling/harness"
)

// fill sets so many numbered keys.
func (c testCache) fill(prefix string, keys, size int, options ...any) {
	c.t.Helper()
	value := randomValue(size)
	inPipelines(c.t, c.Client, keys, func(i int) []any { return append([]any{"SET", fmt.Sprint(prefix, i), value}, options...) })
}

// send sends commands for so many numbered keys, each of which takes the place of the @.
func (c testCache) send(lines, prefix string, keys int) {
	c.t.Helper()
	for first := 0; first < keys; first += 500 {
		p := c.Pipeline()
		for i := first; i < min(first+500, keys); i++ {
			for line := range strings.SplitSeq(strings.ReplaceAll(lines, "@", fmt.Sprint(prefix, i)), "; ") {
				var args []any
				for word := range strings.FieldsSeq(line) {
					args = append(args, word)
				}
				p.Do(c.t.Context(), args...)
			}
		}
		_, err := p.Exec(c.t.Context())
		must(c.t, err)
	}
}

// missing counts keys without using them. An EXISTS of several groups would, as a transaction.
func (c testCache) missing(keys []string) (n int) {
	c.t.Helper()
	p := c.Pipeline()
	for _, key := range keys {
		p.Exists(c.t.Context(), key)
	}
	replies, err := p.Exec(c.t.Context())
	must(c.t, err)
	for _, reply := range replies {
		n += 1 - int(reply.(*redis.IntCmd).Val())
	}
	return n
}

func (c testCache) awaitWithinSize() adminapi.Cache {
	c.t.Helper()
	return c.await(func(f adminapi.Cache) bool { return f.Used <= f.Size })
}

// wantKept allows the loss of one in a hundred numbered keys.
func (c testCache) wantKept(prefix string, count int) {
	c.t.Helper()
	f := c.awaitWithinSize()
	var keys []string
	for i := range count {
		keys = append(keys, fmt.Sprint(prefix, i))
	}
	lost := c.missing(keys)
	c.t.Logf("%d of %d keys %s* are among the %d evicted", lost, count, prefix, f.Evicted)
	if lost > count/100 {
		c.t.Error("want at most 1 %")
	}
}

func restartGently(t *testing.T, c *harness.Cluster, nodes ...*harness.Node) {
	for _, n := range nodes {
		_, err := n.Stop()
		must(t, err)
	}
	must(t, c.Start(nodes...))
	must(t, c.AwaitServing(time.Minute))
}

func TestCacheKeepsHotPagesAmongLastingKeys(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := emptyNode(t, 64, 1, 2)
	cache := setCache(t, n, 1, 1<<30, "--volatile")
	cache.send("SADD @ member", "set", 100_000)
	cli(t, n, 0, "cache", "resize", "1", "--size", fmt.Sprint(cache.figures().Used+700*4000, "B"))
	cache.fill("hot", 100, 4000, "EX", 3600)
	for round := range 40 {
		cache.fill(fmt.Sprint("page", round, "."), 100, 4000, "EX", 3600)
		cache.send("STRLEN @", "hot", 100)
	}
	cache.wantKept("hot", 100)
	cache.wantKept("set", 100_000)
}

// The sessions are the first to be written, so only their reads make them fresh.
func TestCacheKeepsItsOrder(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, gateway := threeAndGateway(t)
	hosts := c.Nodes[:3]
	cache := setCache(t, gateway, 1, 4<<20)
	untouched := func(touch, lines string) func(*testing.T) {
		return func(t *testing.T) {
			scanner := cache.in(t)
			scanner.Client = redis.NewClient(&redis.Options{Addr: gateway.Client, DB: cache.db, PoolSize: 1, PipelinePoolSize: -1, ReadTimeout: time.Minute})
			defer scanner.Close()
			must(t, scanner.Do(t.Context(), "CLIENT", "NO-TOUCH", "ON").Err())
			scanner.send(touch, "touched", 200)
			must(t, scanner.Scan(t.Context(), 0, "*", 20_000).Err())
			scanner.send(lines, "old", 16_000)
		}
	}
	for _, event := range []struct {
		name   string
		happen func(*testing.T)
	}{
		{"rolling restart", func(t *testing.T) {
			for _, n := range hosts {
				restartGently(t, c, n)
			}
		}},
		{"rolling kill", func(t *testing.T) {
			for _, n := range hosts {
				killEach(t, n)
				must(t, c.Start(n))
				must(t, c.AwaitServing(time.Minute))
				replicasEqual(t, gateway)
			}
		}},
		{"restart of all", func(t *testing.T) { restartGently(t, c, hosts...) }},
		{"moves", func(t *testing.T) {
			group(t, gateway, "leave", "2")
			group(t, gateway, "join", "2")
		}},
		{"NO-TOUCH reads", untouched("TOUCH @", "STRLEN @; MGET @ a b")},
		{"NO-TOUCH writes", untouched("TOUCH @", "EXPIRE @ 3600")},
		{"NO-TOUCH transactions", untouched("TOUCH @", "MULTI; STRLEN @; EXEC; EVAL return(redis.call('strlen',KEYS[1])) 1 @")},
		{"NO-TOUCH scripts", untouched("EVAL return(redis.call('touch',KEYS[1])) 1 @", "EVAL return(redis.call('strlen',ARGV[1])) 0 @")},
	} {
		t.Run(event.name, func(t *testing.T) {
			cache := cache.in(t)
			must(t, cache.FlushDB(t.Context()).Err())
			cache.fill("touched", 200, 200)
			cache.fill("session", 2000, 200)
			cache.fill("old", 16_000, 200)
			for tick, i := time.Tick(100*time.Millisecond), 0; i < 4; i++ { // as often as a leader passes on its reads
				cache.send("GET @", "session", 2000)
				<-tick
			}
			event.happen(t)
			cache.fill("new", 7000, 200)
			cache.wantKept("session", 2000)
			if strings.HasPrefix(event.name, "NO-TOUCH") {
				cache.wantKept("touched", 200)
			}
		})
	}
}

// exactLRU is the naive twin of a cache.
type exactLRU struct {
	room   int
	order  list.List // of names, the newest first
	places map[string]*list.Element
	sizes  map[string]int
}

func (l *exactLRU) use(key string, size int) (hit bool) {
	if e := l.places[key]; e != nil {
		l.order.MoveToFront(e)
		return true
	}
	l.places[key] = l.order.PushFront(key)
	l.sizes[key] = len(key) + size
	l.room -= l.sizes[key]
	for l.room < 0 {
		oldest := l.order.Remove(l.order.Back()).(string)
		l.room += l.sizes[oldest]
		delete(l.places, oldest)
	}
	return false
}

// fresh returns the newest third of the keys.
func (l *exactLRU) fresh() (keys []string) {
	for e := l.order.Front(); len(keys) < l.order.Len()/3; e = e.Next() {
		keys = append(keys, e.Value.(string))
	}
	return keys
}

// keyMix says how many of a hundred keys have a hash tag, are large, or have an expiry.
type keyMix struct{ tagged, large, expiring int }

func (m keyMix) key(id int) (name string, size int, ttl time.Duration) {
	rnd := rand.New(rand.NewPCG(uint64(id), 0))
	name = fmt.Sprint("key", id)
	size = 100 + rnd.IntN(800)
	if rnd.IntN(100) < m.tagged {
		name = fmt.Sprintf("{tag%d}%s", id/8000, name) // The busy tag changes as the ids drift.
	}
	if rnd.IntN(100) < m.large {
		size *= 50
	}
	if rnd.IntN(100) < m.expiring {
		ttl = time.Hour
	}
	return name, size, ttl
}

// lookUp reads keys, and sets those that are missing.
func (c testCache) lookUp(mix keyMix, ids map[int]bool) (hits int) {
	p := c.Pipeline()
	lengths := map[int]*redis.IntCmd{}
	for id := range ids {
		name, _, _ := mix.key(id)
		lengths[id] = p.StrLen(c.t.Context(), name)
	}
	_, err := p.Exec(c.t.Context())
	must(c.t, err)
	for id, length := range lengths {
		if name, size, ttl := mix.key(id); length.Val() == 0 {
			p.Set(c.t.Context(), name, strings.Repeat("v", size), ttl)
		}
	}
	hits = len(ids) - p.Len()
	_, err = p.Exec(c.t.Context())
	must(c.t, err)
	return hits
}

func TestCacheAgainstExactLRU(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, gateway := threeAndGateway(t)
	for seed, mix := range []keyMix{{0, 0, 50}, {90, 0, 0}, {30, 2, 50}, {60, 1, 100}} {
		t.Run(fmt.Sprintf("%+v", mix), func(t *testing.T) {
			volatile := mix.expiring == 100
			cache := setCache(t, gateway, seed, 4<<20, fmt.Sprint("--volatile=", volatile))
			if volatile {
				cache.fill("{lasting}", 10_000, 100)
				defer cache.wantKept("{lasting}", 10_000)
			}
			twin := exactLRU{room: int(cache.size - cache.figures().Used), places: map[string]*list.Element{}, sizes: map[string]int{}}
			zipf := rand.NewZipf(rand.New(rand.NewPCG(uint64(seed), 1)), 1.01, 200, 30_000)
			var requests, hits, exactHits, fresh, lost int
			for round := range 400 {
				switch round {
				case 100:
					restartGently(t, c, leader(t, c, 1))
				case 200:
					group(t, gateway, "leave", "2")
				case 300:
					group(t, gateway, "join", "2")
				}
				ids := map[int]bool{}
				for len(ids) < 200 {
					ids[30_000+50*round-int(zipf.Uint64())] = true
				}
				for id := range ids {
					if name, size, _ := mix.key(id); twin.use(name, size) {
						exactHits++
					}
				}
				requests += len(ids)
				hits += cache.lookUp(mix, ids)
				if round%20 == 10 {
					fresh += len(twin.fresh())
					lost += cache.missing(twin.fresh())
				}
			}
			cache.wantFull()
			t.Logf("%d hits in %d requests, and %d with exact LRU; %d of %d fresh keys were missing", hits, requests, exactHits, lost, fresh)
			if hits < exactHits-requests/50 || lost > fresh/100 {
				t.Error("want a hit rate within two points, and at most 1 % missing")
			}
		})
	}
	replicasEqual(t, gateway)
}
