package node

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// walkClients sends commands to the nodes of a cluster with three groups, in turn.
type walkClients struct {
	*virtualCluster
	clients []*goredis.Client
	next    atomic.Int64
}

func withWalkClients(t *testing.T, test func(*walkClients)) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		c := &walkClients{virtualCluster: newVirtualCluster(t, 3, 3, 1)}
		for _, n := range c.nodes {
			client := goredis.NewClient(&goredis.Options{Addr: n.cfg.Listen.Client, Dialer: dialer(t), Protocol: 2, PoolSize: 32, MaxRetries: -1, ReadTimeout: -1})
			t.Cleanup(func() { client.Close() })
			c.clients = append(c.clients, client)
		}
		test(c)
	})
}

func (c *walkClients) client() *goredis.Client { return c.clients[int(c.next.Add(1))%len(c.clients)] }

// do returns the reply to a command, which must not be an error.
func (c *walkClients) do(args ...any) string {
	reply, err := c.client().Do(c.t.Context(), args...).Result()
	if err != nil && err != goredis.Nil {
		c.t.Errorf("%.60v: %v", args, err)
	}
	return fmt.Sprint(reply)
}

func (c *walkClients) want(want string, args ...any) {
	c.t.Helper()
	if got := c.do(args...); got != want {
		c.t.Errorf("%v gives %s, want %s", args, got, want)
	}
}

// keepDoing repeats some work in several goroutines. stop returns the longest time that it took.
func (c *walkClients) keepDoing(goroutines int, work func(i int64)) (stop func() time.Duration) {
	var wg sync.WaitGroup
	var count atomic.Int64
	var stopped atomic.Bool
	longest := make([]time.Duration, goroutines)
	for g := range goroutines {
		wg.Go(func() {
			for !stopped.Load() && !c.t.Failed() {
				start := time.Now()
				work(count.Add(1))
				longest[g] = max(longest[g], time.Since(start))
			}
		})
	}
	return func() time.Duration {
		stopped.Store(true)
		wg.Wait()
		return slices.Max(longest)
	}
}

// scanned is an expression that counts the sessions page by page.
const scanned = `(function() local n, at = 0, '0'
	repeat local page = redis.call('scan', at, 'match', 'session:*', 'count', 1) at = page[1] n = n + #page[2] until at == '0'
	return n end)()`

func TestWalksCountWrittenKeysOnce(t *testing.T) {
	const writes = "redis.call('mset', 'session:1', 2, 'session:2', 2, 'session:3', 2, 'session:5', 2) redis.call('del', 'session:4') "
	withWalkClients(t, func(c *walkClients) {
		for _, count := range []string{scanned, "redis.call('dbsize')", "#redis.call('keys', '*')"} {
			c.do("FLUSHALL")
			c.do("MSET", "session:0", 1, "session:1", 1, "session:2", 1, "session:3", 1, "session:4", 1)
			c.want("5", "EVAL", writes+"return "+count, 0)
		}
	})
}

func TestScriptsThatWalkAdmitNoMoreThanTheirLimit(t *testing.T) {
	withWalkClients(t, func(c *walkClients) {
		for _, test := range []struct {
			count string
			limit int
		}{
			{"#redis.call('keys', 'session:*')", 3},
			{scanned, 3},
			{"redis.call('dbsize')", 3},
			{"(redis.call('randomkey') and 1 or 0)", 1},
		} {
			script := fmt.Sprintf("if %s >= %d then return 0 end redis.call('set', ARGV[1], 1) return 1", test.count, test.limit)
			for _, declared := range []string{"nothing", "its own key", "a common key"} {
				var wg sync.WaitGroup
				var admitted atomic.Int64
				for i := range 20 {
					name := fmt.Sprint("session:", i)
					keys := map[string][]any{"nothing": {0}, "its own key": {1, name}, "a common key": {1, "common"}}[declared]
					wg.Go(func() {
						if c.do(slices.Concat([]any{"EVAL", script}, keys, []any{name})...) == "1" {
							admitted.Add(1)
						}
					})
				}
				wg.Wait()
				if n := admitted.Load(); n != int64(test.limit) {
					c.t.Errorf("%s declares %s, and admits %d", script, declared, n)
				}
				c.want(fmt.Sprint(test.limit), "DBSIZE")
				c.do("FLUSHALL")
			}
		}
	})
}

func TestReadersWalkAtOneMoment(t *testing.T) {
	withWalkClients(t, func(c *walkClients) {
		names := []string{c.place("token@1"), c.place("token@2"), c.place("token@3")}
		c.do("SET", names[0], 1)
		stop := c.keepDoing(1, func(i int64) { c.do("RENAME", names[(i-1)%3], names[i%3]) })
		for range 30 {
			c.want("[1 1 1]", "EVAL_RO", `local first, second = redis.call('keys', 'token*'), redis.call('keys', 't*')
				return {#first, first[1] == second[1], redis.call('exists', first[1] or '')}`, 0)
			tx := c.client().TxPipeline()
			size := tx.DBSize(c.t.Context())
			if _, err := tx.Exec(c.t.Context()); err != nil || size.Val() != 1 {
				c.t.Errorf("DBSIZE in MULTI is %d: %v", size.Val(), err)
			}
		}
		stop()
	})
}

func TestDeletesByPatternAndWritersTakeTurns(t *testing.T) {
	const script = `for _, key in ipairs(redis.call('keys', 'job:*')) do redis.call('del', key) end
		return #redis.call('keys', 'job:*')`
	withWalkClients(t, func(c *walkClients) {
		stopWriters := c.keepDoing(6, func(i int64) {
			c.do("SET", fmt.Sprint("job:", i), 1, "PX", 20)
			c.do("INCR", fmt.Sprint("job:count", i%2))
		})
		stopBystander := c.keepDoing(1, func(i int64) { c.do("SET", fmt.Sprint("other:", i%10), 1) })
		stopScripts := c.keepDoing(6, func(int64) { c.want("0", "EVAL", script, 0) })
		<-time.After(time.Second)
		scripts, writers, bystander := stopScripts(), stopWriters(), stopBystander()
		if scripts > time.Second || writers > time.Second || bystander > 10*time.Millisecond {
			c.t.Errorf("scripts took up to %v, writers %v and a bystander %v", scripts, writers, bystander)
		}
	})
}

// The writers add keys in pairs, in two groups. A flush must not part any.
func TestFlushInAScriptIsAtomic(t *testing.T) {
	const parted = `local n = 0
		for _, key in ipairs(redis.call('keys', '*')) do n = n + (key:sub(1, 1) == 'a' and 1 or -1) end
		return n`
	withWalkClients(t, func(c *walkClients) {
		stop := c.keepDoing(8, func(i int64) {
			c.do("MSET", c.place(fmt.Sprint("a", i, "@1")), 1, c.place(fmt.Sprint("b", i, "@2")), 1)
		})
		for i := range 20 {
			c.want("0", "EVAL", "redis.call(ARGV[1]) return redis.call('dbsize')", 0, []string{"flushdb", "flushall"}[i%2])
			c.want("0", "EVAL", parted, 0)
		}
		stop()
	})
}

func TestWalkWithoutAGroupHoldsNothing(t *testing.T) {
	withWalkClients(t, func(c *walkClients) {
		c.fault("dead", 3)
		c.clients = c.clients[:2]
		stop := c.keepDoing(1, func(int64) {
			c.do("INCR", c.place("n@1"))
			<-time.After(20 * time.Millisecond)
		})
		if err := c.client().Eval(c.t.Context(), "return redis.call('dbsize')", nil).Err(); !goredis.HasErrorPrefix(err, "TRYAGAIN") && !goredis.HasErrorPrefix(err, "CLUSTERDOWN") {
			c.t.Errorf("the script gets %v", err)
		}
		if longest := stop(); longest > 50*time.Millisecond {
			c.t.Errorf("a write to another group took %v", longest)
		}
	})
}

func TestScriptCountsFieldsThatKeepExpiring(t *testing.T) {
	withWalkClients(t, func(c *walkClients) {
		hash := c.place("hash@2")
		c.do("HSET", hash, "stays", 1)
		fill := "for i = 1, 2000 do redis.call('hsetex', KEYS[1], 'px', i, 'fields', 1, i, 1) end"
		c.do("EVAL", fill, 1, hash)
		stop := c.keepDoing(1, func(i int64) { c.do("SET", c.place("clock@2"), i) }) // moves the log time
		start := time.Now()
		for range 6 {
			c.want("1", "EVAL", "redis.call('incr', KEYS[2]) return redis.call('hlen', KEYS[1]) == #redis.call('hkeys', KEYS[1])", 2, hash, c.place("n@1"))
		}
		if took := time.Since(start); took > time.Second {
			c.t.Errorf("the scripts took %v", took)
		}
		stop()
	})
}

// endlessWalks spend their time in round trips, which is not their own.
var endlessWalks = []string{
	"while true do redis.call('scan', 0, 'count', 1) end",
	"redis.call('dbsize') for i = 1, 1e9 do redis.call('get', 'none:' .. i * 7919 % 1000003) end",
}

func TestEndlessWalkHoldsWritersBriefly(t *testing.T) {
	withWalkClients(t, func(c *walkClients) {
		c.do("MSET", "a", 1, "b", 1, "c", 1, "d", 1)
		for _, script := range endlessWalks {
			stop := c.keepDoing(1, func(i int64) {
				c.do("SET", "other", i)
				<-time.After(100 * time.Millisecond)
			})
			err := c.client().Do(c.t.Context(), "EVAL_RO", script, 0).Err()
			if longest := stop(); longest > 6*time.Second || !goredis.HasErrorPrefix(err, "a script or transaction must end within 5s") {
				c.t.Errorf("%s holds a SET for %v, and gets %v", script, longest, err)
			}
		}
	})
}

func TestSlowScriptIsReportedAndKilled(t *testing.T) {
	withWalkClients(t, func(c *walkClients) {
		c.clients = c.clients[:1]
		c.do("MSET", "a", 1, "b", 1, "c", 1, "d", 1)
		ended := make(chan error)
		go func() {
			ended <- c.client().Eval(c.t.Context(), "redis.call('set', 'a', 2) "+endlessWalks[0], nil).Err()
		}()
		<-time.After(1500 * time.Millisecond)
		if warnings := c.nodes[0].clientWarnings(); len(warnings) != 1 {
			c.t.Errorf("the warnings are %q", warnings)
		}
		c.want("OK", "SCRIPT", "KILL")
		if err := <-ended; !goredis.HasErrorPrefix(err, "Script killed") {
			c.t.Errorf("the script gets %v", err)
		}
		c.want("1", "GET", "a")
		if err := c.client().ScriptKill(c.t.Context()).Err(); !goredis.HasErrorPrefix(err, "NOTBUSY") {
			c.t.Errorf("a second SCRIPT KILL gets %v", err)
		}
	})
}
