package node

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/testsize"
)

// A writer raises some counters in one pipeline, from the first to the last. A reader goes from the
// last to the first, so the numbers that it finds must never fall.
func TestPipelinesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		cluster := newVirtualCluster(t, 5, 3, 1)
		for _, order := range []string{"strict", "shard"} {
			for _, n := range cluster.nodes {
				n.redis.SetShardOrder(order == "shard")
			}
			for _, length := range []int{2, 3, 12} { // The longest is committed at once, and the others one by one.
				if found := findDisorder(cluster, counters(cluster, order, length)); (found != nil) != (order == "shard") {
					t.Errorf("%d counters in %s order, from the last to the first: %v", length, order, found)
				}
			}
		}
	})
}

func TestNoWriteFollowsAFailedOne(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]string{"dead": "-TRYAGAIN", "short-disk": "-OOM"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			inVirtualTime(t, func(t *testing.T) {
				cluster := newVirtualCluster(t, 4, 3, 1)
				cluster.fault(fault, 2)
				for _, length := range []int{3, 12} {
					keys := counters(cluster, fault, length)
					replies := pipeline(t, cluster.nodes[3], 1, "INCR "+strings.Join(keys, ";INCR "))
					if replies[0] != "1" || replies[1][0] != '-' || !slices.Equal(replies[2:], slices.Repeat([]string{want}, length-2)) {
						t.Errorf("the replies are %v", replies)
					}
					wantPipeline(t, cluster.nodes[3], 1, "EXISTS "+keys[0]+";EXISTS "+keys[2], "1;0")
				}
				queue := cluster.place("queue@1")
				lost := cluster.place("lost@2")
				replies := pipeline(t, cluster.nodes[3], 1, "RPUSH "+queue+" job;INCR "+lost+";BRPOP "+queue+" 0;FLUSHDB")
				if want := map[string]string{"dead": "[-TRYAGAIN -TRYAGAIN]", "short-disk": "[[" + queue + " job] OK]"}[fault]; fmt.Sprint(replies[2:]) != want {
					t.Errorf("the replies are %v, and should end with %s", replies, want)
				}
				if fault == "dead" {
					replies = pipeline(t, cluster.nodes[3], 1, "BRPOP "+lost+" 1;DEL "+queue)
					if replies[0][0] != '-' || replies[1] != "-TRYAGAIN" {
						t.Errorf("the replies are %v", replies)
					}
				}
			})
		})
	}
}

// counters returns keys of the groups 1, 2, 3, 1 and so on.
func counters(cluster *virtualCluster, name string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, cluster.place(fmt.Sprintf("%s:%d:%d@%d", name, n, i, 1+i%3)))
	}
	return keys
}

// findDisorder returns what a reader has found out of order, or nil. In each round, it holds back
// the messages of the writer or the reader to one leader.
func findDisorder(cluster *virtualCluster, keys []string) (found []int) {
	const writer, reader = 3, 4
	t, streams := cluster.t, networkOf(cluster.t).streams
	connect := func(node int) *goredis.Client {
		c := goredis.NewClient(&goredis.Options{Addr: cluster.nodes[node].cfg.Listen.Client, Dialer: dialer(t), Protocol: 2, MaxRetries: -1, ReadTimeout: -1})
		t.Cleanup(func() { c.Close() })
		return c
	}
	writes, reads := connect(writer), connect(reader)
	for round := 1; round <= testsize.Pick(24, 240) && found == nil; round++ {
		held := []int{writer, reader}[round%2]
		from, to := cluster.nodes[held].cfg.Listen.Peer, cluster.nodes[round/2%3].cfg.Listen.Peer
		streams.Cut(from, to)
		var running sync.WaitGroup
		running.Go(func() {
			<-time.After(40 * time.Millisecond)
			streams.Heal(from, to)
		})
		running.Go(func() {
			<-time.After(5 * time.Millisecond)
			pipe := writes.Pipeline()
			for _, key := range keys {
				pipe.Set(t.Context(), key, round, 0)
			}
			if _, err := pipe.Exec(t.Context()); err != nil {
				t.Error(err)
			}
		})
		if held == writer { // Otherwise the first reads leave before the writes.
			<-time.After(10 * time.Millisecond)
		}
		if counters := readBackwards(t, reads, keys, round/6%2 == 0); !slices.IsSorted(counters) {
			found = counters
		}
		running.Wait()
	}
	return found
}

func readBackwards(t *testing.T, c *goredis.Client, keys []string, pipelined bool) (counters []int) {
	pipe := c.Pipeline()
	var gets []*goredis.StringCmd
	for _, key := range slices.Backward(keys) {
		gets = append(gets, pipe.Get(t.Context(), key))
		if !pipelined {
			_, _ = pipe.Exec(t.Context())
		}
	}
	_, _ = pipe.Exec(t.Context())
	for _, get := range gets {
		if err := get.Err(); err != nil && err != goredis.Nil {
			t.Error(err)
		}
		n, _ := strconv.Atoi(get.Val())
		counters = append(counters, n)
	}
	return counters
}
