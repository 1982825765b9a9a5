//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/testsize"
)

const (
	walkedKeys = 200_000
	// The clients of a job queue share one script, which writes an undeclared key and now and then searches.
	searchingScript = `
		redis.call('hincrby', 'queue:beats', 'count', 1)
		if ARGV[1] ~= 'search' then return 0 end
		local function scan(pattern)
			local cursor, found = '0', 0
			repeat
				local page = redis.call('scan', cursor, 'match', pattern)
				cursor, found = page[1], found + #page[2]
			until cursor == '0'
			return found
		end
		local sum = 0
		for i = 100, 159 do sum = sum + %s end
		return sum`
)

func TestScriptsWalkLargeDatabases(t *testing.T) {
	skipIfShort(t)
	c := clusterOf(t, thisRelease, 1, 2)
	client := dialPatiently(t, c.Nodes[0])
	for first := 0; first < walkedKeys; first += 1000 {
		p := client.Pipeline()
		for i := range 1000 {
			p.Set(t.Context(), fmt.Sprintf("key:%d:end", first+i), "v", 0)
		}
		_, err := p.Exec(t.Context())
		must(t, err)
	}
	searchInEveryWay(t, c)
}

func searchInEveryWay(t *testing.T, c *harness.Cluster) {
	for name, findsOne := range map[string]string{
		"KEYS":                  `#redis.call('keys', 'key:' .. i .. ':*')`,
		"KEYS without a prefix": `#redis.call('keys', '*:' .. i .. ':end')`,
		"SCAN":                  `scan('key:' .. i .. ':*')`,
		"DBSIZE":                fmt.Sprint(`redis.call('dbsize') - `, walkedKeys),
		"RANDOMKEY":             `redis.call('exists', redis.call('randomkey'))`,
	} {
		t.Run(name, func(t *testing.T) {
			script := fmt.Sprintf(searchingScript, findsOne)
			besideWriters(t, c, script, func(client *redis.Client) {
				if found, err := client.Eval(t.Context(), script, []string{"queue"}, "search").Int(); found != 60 {
					t.Errorf("found %d keys, want 60: %v", found, err)
				}
			})
		})
	}
	t.Run("MULTI", func(t *testing.T) {
		besideWriters(t, c, fmt.Sprintf(searchingScript, "0"), func(client *redis.Client) {
			p := client.TxPipeline()
			p.HIncrBy(t.Context(), "queue:beats", "count", 1)
			var last *redis.StringSliceCmd
			for i := range 60 {
				last = p.Keys(t.Context(), fmt.Sprintf("key:%d:*", i))
			}
			if _, err := p.Exec(t.Context()); fmt.Sprint(last.Val()) != "[key:59:end]" {
				t.Errorf("found %v: %v", last.Val(), err)
			}
		})
	})
}

// besideWriters searches at all nodes at once. Other clients write the same key, with and without the script.
func besideWriters(t *testing.T, c *harness.Cluster, script string, search func(*redis.Client)) {
	ctx, first := t.Context(), dialPatiently(t, c.Nodes[0])
	must(t, first.Del(ctx, "queue:beats").Err())
	searching, stop := context.WithCancel(ctx)
	var writers, searchers sync.WaitGroup
	var writes atomic.Int64
	keepWriting := func(write func() error) {
		for pace := time.Tick(100 * time.Millisecond); searching.Err() == nil; <-pace {
			if err := write(); err != nil {
				t.Errorf("another writer: %v", err)
				return
			}
			writes.Add(1)
		}
	}
	for _, n := range c.Nodes {
		client := dialPatiently(t, n)
		for range testsize.Pick(3, 33) {
			writers.Go(func() { keepWriting(func() error { return client.Eval(ctx, script, []string{"queue"}).Err() }) })
			writers.Go(func() { keepWriting(func() error { return client.HIncrBy(ctx, "queue:beats", "count", 1).Err() }) })
		}
		searchers.Go(func() { search(client) })
		writes.Add(1)
	}
	searchers.Wait()
	stop()
	writers.Wait()
	if got, err := first.HGet(ctx, "queue:beats", "count").Int64(); got != writes.Load() {
		t.Errorf("%d of %d writes took effect: %v", got, writes.Load(), err)
	}
}

// admitSessions has 20 clients at some nodes ask for one of three sessions, and checks how many there are.
// After an error a client asks again, since a fault may be under way.
func admitSessions(t *testing.T, round int, nodes []*harness.Node) {
	const script = `if redis.call('exists', KEYS[1]) == 1 then return 1 end
		if #redis.call('keys', ARGV[1]) >= 3 then return 0 end
		return redis.call('incr', KEYS[1])`
	pattern := fmt.Sprintf("session:%d:*", round)
	var clients sync.WaitGroup
	var admitted atomic.Int64
	for i := range 20 {
		client := dialPatiently(t, nodes[i%len(nodes)])
		clients.Go(func() {
			var err error
			for range 10 {
				var n int64
				if n, err = client.Eval(t.Context(), script, []string{fmt.Sprintf("session:%d:%d", round, i)}, pattern).Int64(); err == nil {
					admitted.Add(n)
					return
				}
			}
			t.Error(err)
		})
	}
	clients.Wait()
	if keys, err := dialPatiently(t, nodes[0]).Keys(t.Context(), pattern).Result(); len(keys) != 3 || admitted.Load() != 3 {
		t.Errorf("round %d admits %d, and leaves %v: %v", round, admitted.Load(), keys, err)
	}
}

func TestScriptsThatWalkKeepTheirLimit(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	t.Run("beside the last release", func(t *testing.T) {
		c := clusterOf(t, lastRelease(t), 1, 2, 3)
		restartWith(t, c.Nodes[0], thisRelease)
		restartWith(t, c.Nodes[1], thisRelease)
		for round := range 3 {
			admitSessions(t, round, c.Nodes[:2])
		}
	})
	t.Run("while a node stalls", func(t *testing.T) {
		c := clusterOf(t, thisRelease, 1, 2, 3)
		for round, victim := range c.Nodes {
			others := slices.Delete(slices.Clone(c.Nodes), round, round+1)
			var clients sync.WaitGroup
			clients.Go(func() { admitSessions(t, round, others) })
			// The victim has a script of its own, which probably holds the pattern when it stalls.
			go dialPatiently(t, victim).Eval(t.Context(), "redis.call('keys', 'session:*') while true do end", nil)
			<-time.After(100 * time.Millisecond)
			must(t, victim.Pause())
			clients.Wait()
			must(t, victim.Kill())
			restartWith(t, victim, thisRelease)
		}
	})
}

// Walks count as progress, but only up to a limit.
func TestWalksOutlastTheTimeout(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	spec := harness.Three(1)[0]
	spec.Extra = "[client]\ntimeout = \"2s\"\n"
	c := startShape(t, 16, 1, 1, spec)
	script := fmt.Sprintf(searchingScript, `(function()
		local stop = os.clock() + 0.05
		repeat redis.call('randomkey') until os.clock() > stop
		return 1 end)()`)
	besideWriters(t, c, script, func(client *redis.Client) {
		if err := client.Eval(t.Context(), script, []string{"queue"}, "search").Err(); err != nil {
			t.Errorf("a script that walks for 3 s: %v", err)
		}
	})
	for _, call := range []string{"'keys', '*'", "'scan', 0", "'dbsize'", "'randomkey'"} {
		err := dialPatiently(t, c.Nodes[0]).Eval(t.Context(), "while true do redis.call("+call+") end", nil).Err()
		t.Log(err)
		if !strings.HasPrefix(fmt.Sprint(err), "ERR") {
			t.Errorf("an endless loop of %s: %v", call, err)
		}
	}
}
