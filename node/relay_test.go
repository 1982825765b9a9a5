package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/internal/base/wake"
	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/txn"
	"shardkv/node/router"
)

// feedCluster has three groups of one node each. Its feeds go straight to the replicas.
type feedCluster struct {
	*virtualCluster
	list feed.List
}

func withFeeds(t *testing.T, test func(*feedCluster)) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) { test(&feedCluster{virtualCluster: newVirtualCluster(t, 3, 3, 1)}) })
}

// create adds a feed, and returns the name of its stream once all shards record.
func (c *feedCluster) create(key, pattern string, keep time.Duration, size int64) string {
	key = c.place(key)
	f := feed.Feed{Key: []byte(key), Patterns: [][]byte{[]byte(pattern)}, Keep: keep.Milliseconds(), Size: size}
	c.list = c.list.With(f, time.Now().UnixMilli())
	for _, n := range c.nodes {
		n.groupReplicas()[0].Feeds().Offer(c.list)
	}
	await(c.t, "the start of the feed", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *Node) bool {
			return n.groupReplicas()[0].Feeds().Report().Num < c.list.Num || len(c.figures(n, key).Starting) > 0
		})
	})
	return key
}

func (c *feedCluster) figures(n *Node, key string) feed.Figures {
	figures := n.groupReplicas()[0].Feeds().Report().Feeds
	return figures[slices.IndexFunc(figures, func(f feed.Figures) bool { return f.ID == c.list.Find([]byte(key)).ID })]
}

// drain first waits for the intents of acknowledged transactions, whose events are recorded when they are applied.
func (c *feedCluster) drain(key string) {
	await(c.t, "applied intents", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *Node) bool { return slices.ContainsFunc(n.ledRecords(), (*txn.Record).IsIntent) })
	})
	await(c.t, "empty outboxes", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *Node) bool { return c.figures(n, key).Backlog > 0 })
	})
}

func (c *feedCluster) client(n *Node) *goredis.Client {
	client := goredis.NewClient(&goredis.Options{Addr: n.redis.Addr().String(), Dialer: dialer(c.t), Protocol: 2, MaxRetries: -1, ReadTimeout: -1})
	c.t.Cleanup(func() { client.Close() })
	return client
}

// read returns the entries behind an ID once the outboxes are empty, and moves the ID.
func (c *feedCluster) read(key string, after *string) (entries []string) {
	c.drain(key)
	messages, err := c.client(c.nodes[0]).XRange(c.t.Context(), key, "("+*after, "+").Result()
	if err != nil {
		c.t.Fatal(err)
	}
	for _, m := range messages {
		text, isKey := m.Values["key"].(string)
		if !isKey {
			text = m.Values["reason"].(string)
		}
		name, _, _ := strings.Cut(text, "{")
		entries = append(entries, fmt.Sprint(m.Values["event"], " ", name))
		*after = m.ID
	}
	return entries
}

func TestFeedEntries(t *testing.T) {
	withFeeds(t, func(c *feedCluster) {
		key, at := c.create("changes@1", "k*", time.Hour, 1<<30), "0"
		c.create("kother@2", "*", time.Hour, 1<<30) // Neither may get the other's entries.
		if got := slices.Compact(c.read(key, &at)); !slices.Equal(got, []string{"reset start"}) {
			c.t.Errorf("a new feed has %q", got)
		}
		for _, step := range [][2]string{
			{"SET k@2 1; SET other@2 1; INCR k@2; DEL k@2", "set k,incrby k,del k"},
			{"SELECT 1; SET k@2 1", ""},
			{"SET k@3 1 PX 5", "set k,expire k,expired k"},
			{"SET other@2 1; RENAME other@2 k@3", "rename_to k"},
			{"MULTI; INCR k@3; INCR other@1; INCR k@3; EXEC", "incrby k,incrby k"},
			{"MULTI; FLUSHDB; EXEC", "reset deleted"},
			{"XADD k@3 * f v", "xadd k"},
			{"XTRIM changes@1 MAXLEN 0; PEXPIRE changes@1 100000; XGROUP CREATE changes@1 g $", ""},
			{"DEL changes@1", "reset deleted"},
			{"PEXPIRE changes@1 1", "reset deleted"},
		} {
			c.say(c.nodes[0], step[0])
			settle()
			got := slices.Compact(c.read(key, &at))
			want := slices.Compact(strings.FieldsFunc(step[1], func(r rune) bool { return r == ',' }))
			if strings.Contains(step[0], "FLUSHDB") { // The stream is gone too, before or after the key.
				got = slices.Compact(slices.DeleteFunc(got, func(e string) bool { return e == "del k" }))
			}
			if !slices.Equal(got, want) {
				c.t.Errorf("%s: got %q, want %q", step[0], got, want)
			}
		}
	})
}

func TestFeedWaitsForItsKey(t *testing.T) {
	withFeeds(t, func(c *feedCluster) {
		key, at := c.create("changes@1", "k*", time.Hour, 1<<30), "0"
		c.want(c.nodes[0], "SET changes@1 mine; SET k@2 1", "OK;OK")
		settle()
		if f := c.figures(c.nodes[1], key); !strings.HasPrefix(f.Error, "WRONGTYPE") || f.Lag < 1000 || f.Backlog == 0 {
			c.t.Errorf("the figures are %+v", f)
		}
		c.want(c.nodes[0], "GET changes@1; DEL changes@1", "mine;1")
		if got := c.read(key, &at); got[0] != "reset deleted" || !slices.Contains(got, "set k") {
			c.t.Errorf("the stream has %q", got)
		}
	})
}

func TestFeedRetention(t *testing.T) {
	withFeeds(t, func(c *feedCluster) {
		small, brief := c.create("small@1", "k*", time.Hour, 64<<10), c.create("brief@2", "k*", 5*time.Second, 1<<30)
		current := "0"
		c.read(small, &current)
		for range 20 {
			pipeline(c.t, c.nodes[0], 300, "SET k# 1")
			if got := c.read(small, &current); len(got) != 300 || slices.Contains(got, "reset trimmed") {
				c.t.Fatalf("a reader that keeps up gets %d entries: %.100q", len(got), got)
			}
		}
		if got := c.read(small, new("0")); got[0] != "reset trimmed" || len(got) < 1500 || len(got) > 2000 {
			c.t.Errorf("64 KiB are %d entries, from %q", len(got), got[0])
		}
		<-time.After(8 * time.Second)
		if got := c.read(brief, new("0")); !slices.Equal(got, []string{"reset trimmed"}) {
			c.t.Errorf("%d entries are kept too long", len(got))
		}
	})
}

func TestFeedStaysBoundedWhileItsStreamFails(t *testing.T) {
	for _, fault := range []string{"dead", "short-disk"} {
		t.Run(fault, func(t *testing.T) {
			withFeeds(t, func(c *feedCluster) {
				const size = 8 << 10
				key, healthy := c.create("changes@3", "k*", time.Hour, size), c.create("healthy@1", "k*", time.Hour, 1<<30)
				var positions = map[string]*string{key: new("0"), healthy: new("0")}
				for name, at := range positions {
					c.read(name, at)
				}
				cfg := c.nodes[2].cfg
				c.fault(fault, 3)
				began := time.Now()
				for range 20 {
					wantPipeline(c.t, c.nodes[1], 100, "SET k#"+c.place("@2")+" 1", "OK")
				}
				if took := time.Since(began); took > time.Second {
					c.t.Errorf("the writers took %v", took)
				}
				<-time.After(15 * time.Second)
				if f := c.figures(c.nodes[1], key); f.Backlog == 0 || f.Backlog > size || f.Error == "" {
					c.t.Errorf("the figures are %+v", f)
				}
				if f := c.figures(c.nodes[1], healthy); f.Backlog > 0 {
					c.t.Errorf("the other feed waits too: %+v", f)
				}
				closeAll(c.nodes[2:])
				c.nodes[2] = c.open(cfg)
				await(c.t, "service", func() bool { return c.nodes[2].allServing(c.t.Context()) })
				if got := c.read(key, positions[key]); !strings.HasPrefix(got[0], "reset ") || got[len(got)-1] != "set k99" {
					c.t.Errorf("after the fault the stream has %q", got)
				}
				if got := c.read(healthy, positions[healthy]); len(got) != 2000 {
					c.t.Errorf("the other feed has %d entries", len(got))
				}
			})
		})
	}
}

// Consumers that lock the stream without a pause must neither keep the relays out nor be kept out.
// Their other key is in a slow group, so that their locks and reservations last.
func TestFeedBesideScripts(t *testing.T) {
	const consume = `local got = redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 50, 'NOACK', 'STREAMS', KEYS[1], '>')
		redis.call('XGROUP', 'CREATECONSUMER', KEYS[1], 'g', 'idle')
		redis.call('XGROUP', 'DELCONSUMER', KEYS[1], 'g', 'idle')
		local n = got and #got[1][2] or 0
		redis.call('INCRBY', KEYS[2], n)
		return n`
	withFeeds(t, func(c *feedCluster) {
		key := c.create("changes@1", "k*", time.Hour, 1<<30)
		c.want(c.nodes[0], "XGROUP CREATE changes@1 g $", "OK")
		c.fault("slow", 3)
		var consumed atomic.Int64
		for i := range 6 {
			client := c.client(c.nodes[i%3])
			c.repeat(func(ctx context.Context) {
				n, err := client.Eval(ctx, consume, []string{key, c.place(fmt.Sprint("count", i, "@3"))}).Int64()
				if err != nil && ctx.Err() == nil {
					c.t.Errorf("consumer: %v", err)
				}
				consumed.Add(n)
			})
		}
		rounds := testsize.Pick(100, 500)
		var lag int64
		for range rounds {
			c.say(c.nodes[0], "SET k@1 1; SET k@2 1")
			wake.Sleep(c.t.Context(), 30*time.Millisecond)
			for _, n := range c.nodes {
				lag = max(lag, c.figures(n, key).Lag)
			}
		}
		c.t.Logf("the lag was %d ms, and the consumers have %d of %d entries", lag, consumed.Load(), 2*rounds)
		if lag > 3000 || consumed.Load() < int64(rounds) {
			c.t.Error("one side has starved")
		}
		await(c.t, "the consumers", func() bool { return consumed.Load() == int64(2*rounds) })
	})
}

func TestSixteenFeedsOfKeysThatExpireTogether(t *testing.T) {
	withFeeds(t, func(c *feedCluster) {
		var streams []string
		for i := range feed.MaxFeeds {
			streams = append(streams, c.create(fmt.Sprint("changes", i, "@", 1+i%3), "*", time.Hour, 1<<30))
		}
		keys := testsize.Pick(1500, 50_000)
		at := time.Now().Add(time.Minute)
		wantPipeline(c.t, c.nodes[0], keys, fmt.Sprint("SET k# 1 PXAT ", at.UnixMilli()), "OK")
		<-time.After(time.Until(at) + 30*time.Second)
		for _, key := range streams {
			c.drain(key)
			var entries, resets int64
			for _, n := range c.nodes {
				entries += c.figures(n, key).Entries
				resets += c.figures(n, key).Resets
			}
			if length := c.client(c.nodes[0]).XLen(c.t.Context(), key).Val(); length != entries || entries-resets != int64(3*keys) || resets > 3 {
				c.t.Errorf("%s has %d entries, and counts %d with %d resets", key, length, entries, resets)
			}
		}
	})
}

func TestFeedOfLargeWrites(t *testing.T) {
	withFeeds(t, func(c *feedCluster) {
		key, at := c.create("changes@1", "k*", time.Hour, 1<<30), "0"
		c.read(key, &at)
		client, long := c.client(c.nodes[0]), "k"+strings.Repeat("x", 30_000)
		for _, script := range []struct {
			key           string
			calls, events int
			last          string
		}{
			{"k", 20_000, 20_000, "incrby k"},
			{"k", 70_000, kv.MaxEvents + 1, "reset lost"},
			{long, 100, 100, "incrby " + long},
		} {
			if err := client.Eval(c.t.Context(), "for i = 1, ARGV[1] do redis.call('INCR', KEYS[1]) end return 1", []string{script.key}, script.calls).Err(); err != nil {
				c.t.Fatal(err)
			}
			if got := c.read(key, &at); len(got) != script.events || got[len(got)-1] != script.last {
				c.t.Errorf("%d calls give %d entries, up to %.20s", script.calls, len(got), got[len(got)-1])
			}
		}
		conn := c.nodes[0].router.Conn()
		defer conn.Close()
		for i, index := range []string{"0", "1", "2"} {
			conn.Do(c.t.Context(), []kv.Command{kv.LoadCommand(0, []byte("klist"), kv.List, 0, i == 0, [][][]byte{{[]byte("x"), []byte(index)}})}, router.Options{})
		}
		if got := c.read(key, &at); !slices.Equal(got, slices.Repeat([]string{"restore klist"}, 3)) {
			c.t.Errorf("three pieces give %q", got)
		}
	})
}
