package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/testsize"
	"shardkv/node/config"
)

// largeClient sends what no log entry or message can hold, through a gateway.
type largeClient struct {
	*goredis.Client
	t *testing.T
}

func (c largeClient) want(want any, args ...any) {
	c.t.Helper()
	if got, err := c.Do(c.t.Context(), args...).Result(); fmt.Sprint(got) != fmt.Sprint(want) {
		c.t.Fatalf("%.60s: %.60s, %v; want %.60s", fmt.Sprint(args[:2]), fmt.Sprint(got), err, fmt.Sprint(want))
	}
}

// numbered returns the first words, and then for each number up to n what the formats make of it.
func numbered(first string, n int, formats ...string) (args []any) {
	for word := range strings.FieldsSeq(first) {
		args = append(args, word)
	}
	for i := range n {
		for _, format := range formats {
			args = append(args, fmt.Sprintf(format, i))
		}
	}
	return args
}

func TestLargeCommands(t *testing.T) {
	t.Parallel()
	n := twoGroups(t)
	// This tests sizes. Under the race detector, a script of 0.2 s takes about the default time limit.
	other := gateway(t, n, func(c *config.Config) { c.Client.Timeout = time.Minute }, slog.New(slog.DiscardHandler))
	await(t, "gateway", func() bool { return len(other.peers.Config().Groups) == 2 && other.allServing(t.Context()) })
	client := goredis.NewClient(&goredis.Options{Addr: other.redis.Addr().String(), Protocol: 2, MaxRetries: -1, ReadTimeout: -1})
	defer client.Close()
	for _, test := range []struct {
		name string
		run  func(largeClient)
	}{
		{"many keys", largeClient.manyKeys}, {"due jobs", largeClient.dueJobs}, {"whole keys", largeClient.wholeKeys},
		{"changed copies", largeClient.changedCopies},
		{"long strings", largeClient.longStrings}, {"many queues", largeClient.manyQueues}, {"refusals", largeClient.refusals},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.run(largeClient{client, t})
			await(t, "cleanup", func() bool { return len(n.ledRecords()) == 0 })
		})
	}
}

func (c largeClient) manyKeys() {
	keys := testsize.Pick(9000, 20_000) // more than one part in each group
	deleted := keys * 3 / 10
	multi := c.TxPipeline()
	for i := range keys {
		multi.Set(c.t.Context(), fmt.Sprint("k", i), i, 0)
	}
	if _, err := multi.Exec(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	c.want(numbered("", keys, "%d"), numbered("MGET", keys, "k%d")...)
	c.want(deleted, numbered("DEL", deleted, "k%d")...)
	c.want(keys-deleted, numbered("EXISTS", keys, "k%d")...)
	values := testsize.Pick(1300, 2000) // more than kv.MaxReply in one shard
	c.want("OK", numbered("MSET", values, "{tag}%d", "%05000d")...)
	c.want(numbered("", values, "%05000d"), numbered("MGET", values, "{tag}%d")...)
}

func (c largeClient) dueJobs() {
	const move = `local due = redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', ARGV[1])
		for i = 1, #due, 100 do
			redis.call('ZREM', KEYS[1], unpack(due, i, i + 99))
			redis.call('RPUSH', KEYS[2], unpack(due, i, i + 99))
		end
		return #due`
	jobs := testsize.Pick(2000, 7000) // several parts
	c.want(jobs+1, numbered("ZADD delayed", jobs+1, "%d", "%0700d")...)
	var worker sync.WaitGroup
	defer worker.Wait()
	polling, stop := context.WithCancel(c.t.Context())
	defer stop()
	worker.Go(func() {
		for polling.Err() == nil {
			if n, err := c.LLen(polling, "ready").Result(); err == nil && n != 0 && n != int64(jobs) {
				c.t.Errorf("a worker saw %d jobs", n)
			}
		}
	})
	c.want(jobs, "EVAL", move, 2, "delayed", "ready", jobs-1)
	c.want([]string{fmt.Sprintf("%0700d", jobs)}, "ZRANGE", "delayed", 0, -1)
	c.want(numbered("", jobs, "%0700d"), "LPOP", "ready", jobs)
}

// wholeKeys passes the limits of a logged command within one shard, and checks the order of a pipeline.
func (c largeClient) wholeKeys() {
	testsize.LongOnly(c.t) // no list much below this size passes kv.MaxWrite
	const elements = 200
	c.want(elements, numbered("RPUSH {list}a", elements, "%0100000d")...)
	p := c.Pipeline()
	for _, line := range []string{"RENAME {list}a {list}b", "RPUSH {list}a new", "COPY {list}b elsewhere", "RPOP {list}b 20", "RPUSH {list}b last"} {
		p.Do(c.t.Context(), numbered(line, 0)...)
	}
	cmds, err := p.Exec(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	popped := numbered("", elements, "%0100000d")[elements-20:]
	slices.Reverse(popped)
	for i, want := range []any{"OK", 1, 1, popped, elements - 19} {
		if got := cmds[i].(*goredis.Cmd).Val(); fmt.Sprint(got) != fmt.Sprint(want) {
			c.t.Errorf("%v: %.60s", cmds[i].Args(), fmt.Sprint(got))
		}
	}
	c.want(fmt.Sprintf("%0100000d", elements-1), "LINDEX", "elsewhere", elements-1)
}

// changedCopies renames a sorted set with an index and discarded rows, between writes of the same transaction.
func (c largeClient) changedCopies() {
	c.want(12_000, numbered("ZADD built", 12_000, "%d", "m%d")...)
	c.want(1, "EXPIRE", "built", 1000)
	multi := c.TxPipeline()
	for _, line := range []string{
		"ZREMRANGEBYRANK built 0 2999", "ZADD built 5 early", "RENAME built live", "ZADD built 1 other",
		"ZREM live m3000", "COPY live second", "ZADD live 20000 late", "MOVE second 1", "ZRANK live m7000",
	} {
		multi.Do(c.t.Context(), numbered(line, 0)...)
	}
	if cmds, err := multi.Exec(c.t.Context()); err != nil || cmds[8].(*goredis.Cmd).Val() != int64(4000) {
		c.t.Fatal(cmds, err)
	}
	kept := append([]any{"early"}, numbered("", 12_000, "m%d")[3001:]...)
	c.want(append(slices.Clip(kept), "late"), "ZRANGE", "live", 0, -1)
	c.want("[other]", "ZRANGE", "built", 0, -1)
	c.want(4000, "ZRANK", "live", "m7000")
	c.want(nil, "ZSCORE", "live", "m10")
	c.want(1, "PERSIST", "live")
	c.want(kept, "EVAL", "redis.call('SELECT', 1) return redis.call('ZRANGE', 'second', 0, -1)", 0)
}

// longStrings has one that a message holds and one that it does not.
func (c largeClient) longStrings() {
	for _, size := range testsize.Pick([]int{7_000_000}, []int{3_000_000, 7_000_000}) {
		value := strings.Repeat("0123456789", size/10)
		c.want("OK", "SET", "page", value, "EX", 1000)
		c.want(size+1, "APPEND", "page", "!")
		c.want(1, "COPY", "page", "copy", "REPLACE")
		c.want([]any{value + "!", nil}, "MGET", "copy", "none")
		p := c.Pipeline()
		before, _, both, taken, after := p.Get(c.t.Context(), "page"), p.SetRange(c.t.Context(), "page", 0, "x"),
			p.MGet(c.t.Context(), "page", "page"), p.GetSet(c.t.Context(), "page", "short"), p.Append(c.t.Context(), "page", "er")
		if _, err := p.Exec(c.t.Context()); err != nil {
			c.t.Fatal(err)
		}
		if changed := "x" + value[1:] + "!"; before.Val() != value+"!" || both.Val()[1] != changed || taken.Val() != changed || after.Val() != 7 {
			c.t.Errorf("%d bytes: %.9s, %.9s, %.9s, %d", size, before.Val(), both.Val()[1], taken.Val(), after.Val())
		}
	}
}

// manyQueues blocks on more keys than a logged command has, and gets an element that no dedup record holds.
func (c largeClient) manyQueues() {
	job := strings.Repeat("j", 4_000_000)
	popped := make(chan any, 1)
	go func() {
		reply := c.Do(c.t.Context(), append(numbered("BLPOP", 3000, "queue%d"), 0)...)
		popped <- []any{reply.Val(), reply.Err()}
	}()
	await(c.t, "blocked", func() bool { return strings.Contains(c.Info(c.t.Context(), "clients").Val(), "blocked_clients:1") })
	c.want(1, "RPUSH", "queue2500", job)
	if got := fmt.Sprint(<-popped); got != "[[queue2500 "+job+"] <nil>]" {
		c.t.Errorf("%.100s", got)
	}
}

func (c largeClient) refusals() {
	for limit, args := range map[string][]any{
		"131072":  numbered("SUNION", 131_073, "%d"),
		"4194304": {"ECHO", strings.Repeat("x", 4<<20+1)},
		"4000000": {"RPUSH", "l", strings.Repeat("x", 4_000_001)},
	} {
		if err := c.Do(c.t.Context(), args...).Err(); err == nil || !strings.Contains(err.Error(), limit) {
			c.t.Errorf("%s beyond its limit: %v", args[0], err)
		}
	}
}
