package node

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/config"
	"shardkv/node/router"
)

// callCounter counts the messages in which transactions ask for elements.
type callCounter struct {
	router.Querier
	calls atomic.Int64
}

func (c *callCounter) Query(ctx context.Context, node string, gid shard.GID, queries []txn.Query) ([]txn.Answer, error) {
	if queries[0].Kind == txn.Scan {
		c.calls.Add(1)
	}
	return c.Querier.Query(ctx, node, gid, queries)
}

func formatEach(format string, n, stride int) (words []string) {
	for i := range n {
		words = append(words, fmt.Sprintf(format, i*stride))
	}
	return words
}

// If this fails, a transaction at a node without replicas pays a round trip for each element.
func TestElementsAreFetchedTogether(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		n := gateway(t, twoGroups(t), func(*config.Config) {}, slog.New(slog.DiscardHandler))
		await(t, "gateway", func() bool { return len(n.peers.Config().Groups) == 2 && n.allServing(t.Context()) })
		counter := &callCounter{Querier: n.peers}
		r, err := router.Open(router.Config{Self: n.dir.Node(), Shards: n.cfg.Cluster.Shards, Timeout: time.Minute, Table: n.peers, Sender: n.peers, Querier: counter})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		c := &txnClient{Conn: r.Conn(), t: t}

		// The collections are too large to be read whole for 100 members, of which they have every other.
		all := func(format string) string { return strings.Join(formatEach(format, 5000, 2), " ") }
		some := func(format string) string { return strings.Join(formatEach(format, 100, 1), " ") }
		members := some("%0100d")
		c.want("5000 5000 5000 100", "SADD set %s; HSET hash %s; ZADD zset %s; SADD few %s", all("%0100d"), all("%0100d v"), all("1 %0100d"), members)
		c.want("5000", "ZADD ranks %s", all("%d %[1]d"))
		alternating := func(pair string) string { return pair + strings.Repeat(" "+pair, 49) }
		for _, test := range []struct {
			want  string
			calls int64
			lines []string
		}{
			{"50", 8, []string{"SINTERCARD 2 set few"}},
			{"50", 8, []string{"SDIFFSTORE result few set"}},
			{"50", 8, []string{"ZINTERCARD 3 zset set few"}},
			{"50", 8, []string{"ZDIFFSTORE result 2 few zset"}},
			{alternating("1 0"), 4, []string{"SMISMEMBER set " + members}},
			{alternating("v nil"), 4, []string{"HMGET hash " + members}},
			{alternating("1 nil"), 4, []string{"ZMSCORE zset " + members}},
			{"100", 4, []string{"HSET hash " + some("%0100d w"), "HDEL hash " + members}},
			{"100", 4, []string{"SADD set " + members, "SREM set " + members}},
			{"9980", 80, formatEach("ZRANGEBYSCORE ranks %d %[1]d", 500, 20)},
		} {
			counter.calls.Store(0)
			got := c.run(multi(test.lines...))
			if calls := counter.calls.Load(); got != test.want || calls > test.calls {
				t.Errorf("%.30s gives %.30q after %d calls, want %.30q after at most %d", test.lines[0], got, calls, test.want, test.calls)
			}
		}
	})
}
