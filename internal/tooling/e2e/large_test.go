//go:build e2e

package e2e

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// TestLargeWritesLeaveOthersServed runs pipelines of commands whose cost depends on the data.
// They must succeed in order, and so must every command of a client on the same shard.
func TestLargeWritesLeaveOthersServed(t *testing.T) {
	skipIfShort(t)
	c := three(t, 1)
	writer := dial(t, c.Nodes[0])
	fill := func(name, key string, count int, item func(i int) []any) {
		for first := 0; first < count; first += 10_000 {
			args := []any{name, key}
			for i := first; i < min(first+10_000, count); i++ {
				args = append(args, item(i)...)
			}
			must(t, writer.Do(t.Context(), args...).Err())
		}
	}
	fill("RPUSH", "{s}list", 300_000, func(i int) []any { return []any{i} })
	fill("ZADD", "{s}zset", 100_000, func(i int) []any { return []any{i, i} })
	for range 8 { // It does not fit a transaction.
		fill("RPUSH", "{s}wide", 1, func(int) []any { return []any{strings.Repeat("x", 1_000_000)} })
	}

	var bystanders sync.WaitGroup
	done := make(chan struct{})
	defer bystanders.Wait()
	defer close(done)
	for _, n := range c.Nodes {
		bystanders.Go(func() {
			conn, slowest := harness.Client{Addr: n.Client}, time.Duration(0)
			defer conn.Close()
			for want := int64(1); ; want++ {
				start := time.Now()
				if got, _, err := conn.Do("INCR", "{s}"+n.Name); got != want {
					t.Errorf("the bystander at %s: %v, %v; want %d", n.Name, got, err, want)
					return
				}
				slowest = max(slowest, time.Since(start))
				select {
				case <-done:
					t.Logf("the bystander at %s: %d writes, the slowest in %v", n.Name, want, slowest)
					return
				case <-time.After(5 * time.Millisecond):
				}
			}
		})
	}

	type step struct {
		line string
		want any
	}
	run := func(n *harness.Node, steps ...step) {
		client, start := dial(t, n), time.Now()
		pipe := client.WithTimeout(2 * time.Minute).Pipeline()
		for _, s := range steps {
			var args []any
			for word := range strings.FieldsSeq(s.line) {
				args = append(args, word)
			}
			pipe.Do(t.Context(), args...)
		}
		replies, _ := pipe.Exec(t.Context())
		for i, reply := range replies {
			if got := reply.(interface{ Val() any }).Val(); !reflect.DeepEqual(got, steps[i].want) {
				t.Errorf("command %d, %s: %v, %v; want %v", i, steps[i].line, got, reply.Err(), steps[i].want)
				break
			}
		}
		t.Logf("%d commands like %s took %v", len(steps), steps[0].line, time.Since(start))
	}
	none := step{"LREM {s}list 1 none", int64(0)}
	noPivot := step{"LINSERT {s}list BEFORE none x", int64(-1)}
	run(c.Nodes[0], slices.Repeat([]step{none}, 60)...)
	run(c.Nodes[0], slices.Repeat([]step{noPivot}, 60)...)
	run(c.Nodes[1], step{"LINSERT {s}list AFTER 299999 new", int64(300_001)}, step{"RPUSH {s}list last", int64(300_002)},
		step{"LINDEX {s}list -2", "new"}, step{"LREM {s}list 1 new", int64(1)}, step{"RPOP {s}list", "last"}, step{"LLEN {s}list", int64(300_000)})
	run(c.Nodes[2], step{"RENAME {s}wide {s}moved", "OK"}, step{"LPUSH {s}moved a", int64(9)}, step{"RENAME {s}moved {s}wide", "OK"},
		step{"COPY {s}wide {s}copy", int64(1)}, step{"LPOP {s}copy", "a"})
	run(c.Nodes[1], append(slices.Repeat([]step{{"LPOS {s}list 299999", int64(299_999)}}, 10), step{"SET {s}k v", "OK"})...)
	var removals []step
	for i := range 20 {
		removals = append(removals, step{fmt.Sprintf("ZREMRANGEBYSCORE {s}zset -inf (%d", 2000*(i+1)), int64(2000)})
	}
	run(c.Nodes[0], append(removals, step{"ZREMRANGEBYRANK {s}zset 0 24999", int64(25_000)}, step{"ZCARD {s}zset", int64(35_000)})...)
	var clients sync.WaitGroup
	for i := range 9 {
		clients.Go(func() { run(c.Nodes[i%3], noPivot, none) })
	}
	clients.Wait()
	replicasEqual(t, c.Nodes[0])
}

// The outcomes are those of Redis 7.2 beyond maxmemory.
func TestScriptsOnAShortDisk(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := emptyNode(t, 16, 1)
	repliesTo(t, n, "RPUSH l 1 2 3 4 5")
	_, err := n.Stop()
	must(t, err)
	n.Extra = "[storage]\nmin_free = '1000000GiB'\n"
	must(t, n.Start())
	conn := harness.Client{Addr: n.Client}
	defer conn.Close()
	repliesTo(t, n, "LPOP l")
	awaitEvents(t, n, "disk disk space is short")
	for _, args := range [][]string{{"space"}, {"inspect", "l"}, {"slowlog"}} {
		cli(t, n, 0, args...)
	}
	const pop, add = "redis.call('lpop','l') ", "redis.call('zincrby','z',1,'m') "
	for script, runs := range map[string]bool{
		pop + add: true, "redis.call('del','none') " + add: true, "#!lua flags=allow-oom\n" + add: true,
		add: false, add + pop: false, "redis.call('llen','l') " + add: false, "#!lua\n" + pop + add: false,
	} {
		if _, _, err := conn.Do("EVAL", script, "0"); runs && err != nil || !runs && !strings.HasPrefix(fmt.Sprint(err), "OOM") {
			t.Errorf("%q: %v; want it to run: %v", script, err, runs)
		}
	}
	if exec := conn.Pipeline([]string{"MULTI"}, []string{"LPOP", "l"}, []string{"ZADD", "z", "9", "m"}, []string{"EXEC"})[3]; !strings.Contains(fmt.Sprint(exec.Err), "OOM") {
		t.Errorf("EXEC: %+v", exec)
	}
	if got := repliesTo(t, n, "LLEN l", "ZSCORE z m"); !reflect.DeepEqual(got, []any{int64(3), "3"}) {
		t.Errorf("the list's length and the score are %v", got)
	}
}
