//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	mathrand "math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	benchload "shardkv/internal/tooling/bench/load"
	"shardkv/internal/tooling/harness"
	"shardkv/node/config"
)

var (
	cacheMiB   = flag.Int64("cache.mib", 10*config.MinTotal>>20, "the size of the cache in BenchmarkCacheBeyondMemory")
	cacheValue = flag.Int("cache.value", 16<<10, "the bytes of its values")
)

const hitRateKeys = 20_000

// BenchmarkCacheHitRate sends the same requests to a Redis with allkeys-lru, and to a cache that
// holds as many keys.
func BenchmarkCacheHitRate(b *testing.B) {
	value := randomValue(200)
	for name, drift := range map[string]float64{"steady": 0, "drifting": 0.1} {
		b.Run(name, func(b *testing.B) {
			control := redis.NewClient(&redis.Options{Addr: startSyncingRedis(b), ReadTimeout: time.Minute})
			defer control.Close()
			must(b, control.Do(b.Context(), "CONFIG", "SET", "appendonly", "no", "maxmemory-policy", "allkeys-lru", "maxmemory", 350*hitRateKeys).Err())
			// Redis's clock for LRU counts seconds, so its keys must live for several.
			b.ReportMetric(hitRate(b, control, value, drift, 15*time.Millisecond), "redis-hit-%")
			keys := control.DBSize(b.Context()).Val()
			b.ReportMetric(float64(keys), "redis-keys")

			cache := setCache(b, emptyNode(b, 256, 1, 2, 3), 1, keys*int64(len(zipfKey(0))+len(value)))
			b.ReportMetric(hitRate(b, cache.Client, value, drift, time.Millisecond), "hit-%")
			b.ReportMetric(float64(cache.DBSize(b.Context()).Val()), "keys")
		})
	}
}

func zipfKey(n int) string { return strconv.Itoa(5_000_000 + n) }

// hitRate reads keys of Zipf popularity, sets those that are missing, and measures the second half.
// With each request, all keys lose drift ranks.
func hitRate(b *testing.B, client *redis.Client, value string, drift float64, gap time.Duration) float64 {
	const requests, depth = 15 * hitRateKeys, 200
	zipf := mathrand.NewZipf(mathrand.New(mathrand.NewPCG(1, 2)), 1.01, 10, 20*hitRateKeys)
	hits, tick := 0, time.Tick(gap)
	for sent := 0; sent < requests; sent += depth {
		<-tick
		reads, writes := client.Pipeline(), client.Pipeline()
		for range depth {
			reads.Get(b.Context(), zipfKey(int(drift*float64(sent))-int(zipf.Uint64())))
		}
		replies, _ := reads.Exec(b.Context()) // Each has its own error.
		for _, reply := range replies {
			if reply.Err() == redis.Nil {
				writes.Do(b.Context(), "SET", reply.Args()[1], value)
				continue
			}
			must(b, reply.Err())
			if sent >= requests/2 {
				hits++
			}
		}
		_, err := writes.Exec(b.Context())
		must(b, err)
	}
	return 100 * float64(hits) / (requests / 2)
}

// BenchmarkCacheRates has a full cache and an ordinary database take turns, each on three nodes.
// Every SET adds a key, and every GET finds one.
func BenchmarkCacheRates(b *testing.B) {
	const keys, value = 100_000, 256
	plain, cached := threeWith(b, ""), threeWith(b, "")
	cache := setCache(b, cached.Nodes[0], 0, keys*(value+15))
	run := func(b *testing.B, c *harness.Cluster, op string, pipeline int) benchload.Result {
		spec := benchload.Spec{
			Op: op, Clients: 64, Value: value, Keys: keys, Pipeline: pipeline, Seed: mathrand.Uint64(),
			Warmup: 250 * time.Millisecond, Duration: time.Second, Timeout: refusedBound,
		}
		if op == benchload.Set {
			spec.Keys = 1e9
		}
		for _, n := range c.Nodes {
			spec.Addrs = append(spec.Addrs, n.Client)
			spec.Pids = append(spec.Pids, n.Pid())
		}
		result, err := benchload.Run(b.Context(), spec, &benchload.RESP{Spec: spec, Dial: harness.Dial})
		must(b, err)
		if result.Errors+result.Misses > 0 {
			b.Fatalf("%d misses; %s", result.Misses, result.FirstError)
		}
		return result
	}
	run(b, plain, benchload.Fill, 16)
	run(b, cached, benchload.Fill, 16)
	for _, op := range []string{benchload.Get, benchload.Set} {
		for _, pipeline := range []int{1, 16} {
			b.Run(fmt.Sprintf("%s/pipeline=%d", op, pipeline), func(b *testing.B) {
				var rate, cores [2]float64
				for b.Loop() {
					for i, c := range []*harness.Cluster{plain, cached} {
						result := run(b, c, op, pipeline)
						rate[i] += result.PerSecond
						cores[i] += result.ServerCores
					}
				}
				b.ReportMetric(rate[1]/float64(b.N), "ops/s")
				b.ReportMetric(rate[1]/rate[0], "of-usual-rate")
				b.ReportMetric(cores[1]/rate[1]/(cores[0]/rate[0]), "of-usual-cpu/op")
			})
		}
	}
	cache.wantFull()
}

// BenchmarkCacheBeyondMemory writes twice a cache's size to one node with the least memory.total.
// The values do not compress.
func BenchmarkCacheBeyondMemory(b *testing.B) {
	spec := harness.Three(1)[0]
	spec.Extra = fmt.Sprintf("[memory]\ntotal = %q\n", config.Size(config.MinTotal))
	n := startShape(b, 256, 1, 1, spec).Nodes[0]
	cache := setCache(b, n, 1, *cacheMiB<<20)
	const depth, samples = 8, 200
	writer := cacheWriter{"random", 8, depth * *cacheValue, func(ctx context.Context, p redis.Pipeliner) {
		for range depth {
			value := make([]byte, *cacheValue)
			rand.Read(value)
			p.Set(ctx, rand.Text(), value, 0)
		}
	}}
	var memory, disk int64
	for range samples {
		cache.write(writer, 2*cache.size/samples)
		_, anonymous, err := n.RSS()
		must(b, err)
		memory = max(memory, anonymous)
		disk = max(disk, directoryBytes(n))
	}
	b.ReportMetric(float64(memory>>20), "peak-MiB")
	b.ReportMetric(float64(cache.figures().Used)/float64(cache.size), "used/size")
	b.ReportMetric(float64(disk)/float64(cache.size), "peak-disk/size")
	b.ReportMetric(float64(directoryBytes(n))/float64(cache.size), "disk/size")
	if memory > config.MinTotal {
		b.Errorf("the node took %d MiB", memory>>20)
	}
}
