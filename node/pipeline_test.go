package node

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
	"shardkv/migrate"
	"shardkv/node/config"
)

// pipeline sends commands in one write, and renders their replies. Semicolons separate the
// commands, and # stands for the number of the repetition.
func pipeline(t *testing.T, n *Node, times int, lines string) (replies []string) {
	c := goredis.NewClient(&goredis.Options{Addr: n.redis.Addr().String(), Dialer: dialer(t), Protocol: 2, MaxRetries: -1, ReadTimeout: -1, WriteBufferSize: 1 << 20})
	defer c.Close()
	p := c.Pipeline()
	for i := range times {
		for line := range strings.SplitSeq(strings.ReplaceAll(lines, "#", fmt.Sprint(i)), ";") {
			var args []any
			for word := range strings.FieldsSeq(line) {
				args = append(args, word)
			}
			p.Do(t.Context(), args...)
		}
	}
	cmds, _ := p.Exec(t.Context())
	for _, cmd := range cmds {
		if reply, err := cmd.(*goredis.Cmd).Result(); err != nil {
			replies = append(replies, "-"+strings.Fields(err.Error())[0])
		} else {
			replies = append(replies, fmt.Sprint(reply))
		}
	}
	return replies
}

func wantPipeline(t *testing.T, n *Node, times int, lines, want string) {
	t.Helper()
	var all []string
	for i := range times {
		all = append(all, strings.Split(strings.ReplaceAll(want, "#", fmt.Sprint(i)), ";")...)
	}
	if got := pipeline(t, n, times, lines); !slices.Equal(got, all) {
		t.Errorf("%s: %.200s, want %s", lines, strings.Join(got, ";"), want)
	}
}

const incrBoth = "EVAL return{redis.call('incr',KEYS[1]),redis.call('incr',KEYS[2])} 2"

func TestPipelinesShareCommits(t *testing.T) {
	t.Parallel()
	const groups = 3
	items := testsize.Pick(500, 1000)
	quiet := slog.New(slog.DiscardHandler)
	n, err := Open(t.Context(), DevOptions{Nodes: 1, Groups: groups, Replicas: 1, Shards: 256, ClientPort: devPort(t)}.node(0, t.TempDir()), quiet)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	other := gateway(t, n, func(*config.Config) {}, quiet)
	await(t, "service", func() bool {
		states := 0
		for gid := range shard.GID(groups) {
			if g := n.replicas.Group(gid + 1); g != nil {
				states += g.States()[migrate.Serving]
			}
		}
		return states == 256 && len(other.peers.Config().Groups) == groups && other.allServing(t.Context())
	})
	entries := func() (sum uint64) {
		await(t, "clean-up", func() bool { return len(n.ledRecords()) == 0 })
		for gid := range shard.GID(groups) {
			index, _, _ := n.replicas.Group(gid + 1).Published()
			sum += index
		}
		return sum
	}
	for _, row := range [][2]string{
		{"SET s# #", "OK"},
		{"LPUSH l# x", "1"},
		{"ZADD z# 1 x", "1"},
		{"HSET job# f v;LPUSH queue# job#", "1;1"},
		{"SET p# #;PUBLISH channel #", "OK;0"},
		{"MULTI;INCR a#;INCR b#;EXEC", "OK;QUEUED;QUEUED;[1 1]"},
		{incrBoth + " a# b#", "[2 2]"},
		{"MGET s# p#", "[# #]"},
	} {
		before, attempts := entries(), transactionAttempts(t, other)
		wantPipeline(t, other, items, row[0], row[1])
		logged, attempts := entries()-before, transactionAttempts(t, other)-attempts
		if t.Logf("%4d entries, %3v attempts: %s", logged, attempts, row[0]); logged > uint64(items/5) || attempts > float64(items/10) {
			t.Errorf("%d times %s took %d entries and %v attempts", items, row[0], logged, attempts)
		}
	}

	t.Run("a limit discards one member's writes", func(t *testing.T) {
		const tooLarge = "EVAL redis.call('incr','n#')redis.call('set','v',('x'):rep(1e8)) 0"
		wantPipeline(t, other, 3, incrBoth+" n# m#;"+tooLarge+";"+incrBoth+" n# m#;LPUSH n# x", "[1 1];-ERR;[2 2];-WRONGTYPE")
	})
	t.Run("a walk sees earlier members", func(t *testing.T) {
		wantPipeline(t, other, 2, incrBoth+" walk#a walk#b;EVAL return(table.getn(redis.call('keys','walk#?'))) 0", "[1 1];2")
	})
	t.Run("contention", func(t *testing.T) {
		const clients = 8
		times := testsize.Pick(25, 100)
		var wg sync.WaitGroup
		for i := range clients {
			wg.Go(func() {
				last := 0
				for _, reply := range pipeline(t, []*Node{n, other}[i%2], times, incrBoth+" hot cold") {
					var a, b int
					if fmt.Sscanf(reply, "[%d %d]", &a, &b); a != b || a <= last {
						t.Errorf("%s after %d", reply, last)
					}
					last = a
				}
			})
		}
		wg.Wait()
		wantPipeline(t, n, 1, "GET hot", fmt.Sprint(clients*times))
	})
}

func transactionAttempts(t *testing.T, n *Node) (sum float64) {
	families, err := n.metrics.Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() == "shardkv_transaction_attempts_total" {
				sum += m.GetCounter().GetValue()
			}
		}
	}
	return sum
}

func TestPipelineBesideAGroupThatIsDown(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		n, quiet := twoGroups(t), slog.New(slog.DiscardHandler)
		lost := gateway(t, n, func(c *config.Config) { c.Roles.Groups = []shard.GID{3} }, quiet)
		hasty := gateway(t, n, func(c *config.Config) { c.Name, c.Client.Timeout = "hasty", time.Second }, quiet)
		await(t, "third group", func() bool {
			g := lost.replicas.Group(3)
			return g != nil && g.States()[migrate.Serving] > 0 && slices.Contains(hasty.peers.Config().Owners, 3) && hasty.allServing(t.Context())
		})
		a, b, down := keyOfGroup(hasty, 1, "a"), keyOfGroup(hasty, 2, "b"), keyOfGroup(hasty, 3, "down")
		// A script may be answered before its locks are released. A command that meets one gets no new
		// time after a wait for the lost group, so the INCR beside that wait has a key of its own.
		free := keyOfGroup(hasty, 1, "free")
		if err := lost.Close(); err != nil {
			t.Fatal(err)
		}
		both := fmt.Sprint(incrBoth, " ", a, " ", b)
		for i, want := range []string{
			"[1 1];-TRYAGAIN;[2 2];-TRYAGAIN;-TRYAGAIN;-TRYAGAIN;-TRYAGAIN",
			"[3 3];-TRYAGAIN;[4 4];-TRYAGAIN;1;-TRYAGAIN;-TRYAGAIN", // in shard order
		} {
			hasty.redis.SetShardOrder(i == 1)
			got := pipeline(t, hasty, 1, strings.Join([]string{both, "GET " + down, both, "HSET " + down + " f v", "INCR " + free, "LPUSH queue job", both}, ";"))
			// Either error is right, by how soon the node learns of the loss.
			if got := strings.ReplaceAll(strings.Join(got, ";"), "CLUSTERDOWN", "TRYAGAIN"); got != want {
				t.Errorf("%s, want %s", got, want)
			}
		}
		wantPipeline(t, hasty, 1, fmt.Sprint("INCR ", a, ";INCR ", b, ";GET ", free), "5;5;1")
	})
}
