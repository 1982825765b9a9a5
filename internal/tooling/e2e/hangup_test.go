//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

// waysToWrite return pipelines that set a key to a value, each by another way through the router.
var waysToWrite = []func(key, value string) [][]string{
	func(k, v string) [][]string { return [][]string{{"SET", k, v}} },
	func(k, v string) [][]string { return [][]string{{"SET", k + ":a", v}, {"SET", k, v}} },
	func(k, v string) [][]string { return [][]string{{"MSET", k, v, k + ":a", v}} },
	func(k, v string) [][]string { return [][]string{{"MSET", k, v, k + ":a", v, k + ":b", v, k + ":c", v}} },
	func(k, v string) [][]string {
		return [][]string{{"MULTI"}, {"SET", k, v}, {"INCR", k + ":n"}, {"EXEC"}}
	},
	func(k, v string) [][]string { return [][]string{{"MULTI"}, {"KEYS", "none"}, {"SET", k, v}, {"EXEC"}} },
	func(k, v string) [][]string {
		return [][]string{{"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", k, v}}
	},
	func(k, v string) [][]string {
		return [][]string{{"EVAL", "return redis.call('SET', ARGV[1], ARGV[2])", "0", k, v}}
	},
}

// stall pauses nodes for some time.
func stall(t *testing.T, d time.Duration, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		must(t, n.Pause())
	}
	wake.Sleep(t.Context(), d)
	for _, n := range nodes {
		must(t, n.Resume())
	}
}

// If this fails, a write whose client has hung up replaces a later one, or keeps its connection's place.
func TestHangUpsDuringAStall(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const clients = 200
	specs := harness.Three(1, 2)
	for i := range specs {
		specs[i].Extra = fmt.Sprintf("[client]\nmax_clients = %d\n", clients+20)
	}
	c := newCluster(t, harness.Settings{Shards: 64, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, c.Start())
	must(t, c.AwaitServing(3*formBound))
	for _, d := range []time.Duration{8 * time.Second, 1500 * time.Millisecond, 3500 * time.Millisecond} {
		for _, n := range []*harness.Node{leader(t, c, 1), others(c, leader(t, c, 1))[0]} {
			writeThroughStall(t, n, clients, func() { stall(t, d, others(c, n)...) })
			must(t, c.AwaitServing(3*formBound))
		}
	}
}

// writeThroughStall has each client write rising values, and hang up on those that take a second.
// It ends with the first value that is acknowledged after the stall, and that must stay.
func writeThroughStall(t *testing.T, n *harness.Node, clients int, stall func()) {
	prefix := fmt.Sprint(time.Now().UnixNano(), ":")
	acknowledged := make([]int, clients)
	var hangUps, refusals atomic.Int64
	var over atomic.Bool
	var ready, done sync.WaitGroup
	ready.Add(clients)
	for i := range clients {
		done.Go(func() {
			conn := &harness.Client{Addr: n.Client, Timeout: time.Second}
			defer conn.Close()
			began := sync.OnceFunc(ready.Done)
			for value := 1; t.Context().Err() == nil; value++ {
				results := conn.Pipeline(waysToWrite[i%len(waysToWrite)](prefix+strconv.Itoa(i), strconv.Itoa(value))...)
				began()
				last := results[len(results)-1]
				if _, timedOut := errors.AsType[net.Error](last.Err); timedOut {
					hangUps.Add(1)
				}
				if first := results[0].Err; first != nil && strings.Contains(first.Error(), "max number of clients") {
					refusals.Add(1)
				}
				if last.Outcome == harness.OK && over.Load() {
					acknowledged[i] = value
					return
				}
				if last.Outcome != harness.Unknown {
					wake.Sleep(t.Context(), 100*time.Millisecond)
				}
			}
		})
	}
	ready.Wait()
	stall()
	over.Store(true)
	done.Wait()

	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	awaitSoleClient(t, conn)
	for i, value := range acknowledged {
		got, _, err := conn.Retry(leaderBound, "GET", prefix+strconv.Itoa(i))
		if got != strconv.Itoa(value) {
			t.Errorf("way %d: %d was acknowledged, and %v is stored (%v)", i%len(waysToWrite), value, got, err)
		}
	}
	if hangUps.Load() == 0 || refusals.Load() > 0 {
		t.Errorf("%d hang-ups, and %d connections refused", hangUps.Load(), refusals.Load())
	}
}

// awaitSoleClient waits until a node has ended the work of all its other connections.
func awaitSoleClient(t *testing.T, conn *harness.Client) {
	t.Helper()
	must(t, harness.Await(3*leaderBound, func(context.Context) error {
		info, _, err := conn.Do("INFO", "clients")
		if text, _ := info.(string); !strings.Contains(text, "connected_clients:1\r") {
			return fmt.Errorf("other clients are connected: %v, %v", info, err)
		}
		return nil
	}))
}

// If this fails, a pop whose client has hung up takes a job that was pushed later.
func TestAbandonedPopsTakeNoLaterJob(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1)
	n := others(c, leader(t, c, 1))[0]
	var done sync.WaitGroup
	pops := [][]string{{"RPOP"}, {"BRPOP", "0"}, {"LMOVE", "taken", "LEFT", "LEFT"}, {"BLMOVE", "taken", "LEFT", "LEFT", "0"}}
	const queues = 40
	for _, other := range others(c, n) {
		must(t, other.Pause())
	}
	var hungUp sync.WaitGroup
	hungUp.Add(queues)
	for i := range queues {
		done.Go(func() {
			queue := fmt.Sprint("queue", i)
			conn := &harness.Client{Addr: n.Client, Timeout: time.Second}
			defer conn.Close()
			_, _, _ = conn.Do(slices.Insert(slices.Clone(pops[i%len(pops)]), 1, queue)...)
			hungUp.Done()
			conn.Timeout = 0
			if _, _, err := conn.Retry(3*leaderBound, "LPUSH", queue, "job"); err != nil {
				t.Errorf("%s: %v", queue, err)
			}
		})
	}
	hungUp.Wait()
	for _, other := range others(c, n) {
		must(t, other.Resume())
	}
	done.Wait()
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	awaitSoleClient(t, conn)
	for i := range queues {
		if jobs, _, err := conn.Retry(leaderBound, "LLEN", fmt.Sprint("queue", i)); jobs != int64(1) {
			t.Errorf("after %v the queue has %v jobs (%v)", pops[i%len(pops)], jobs, err)
		}
	}
}

// If this fails, the write of `printf ... | nc` is lost because it has to wait.
func TestWriteAndClose(t *testing.T) {
	t.Parallel()
	c := three(t, 1)
	n := c.Nodes[0]
	requests := map[string]string{
		"plain": "SET plain v\r\n", "behind": "PING\r\nSET behind v\r\n", "spread": "MSET spread v other v\r\n",
		"script": "EVAL \"return redis.call('SET', KEYS[1], 'v')\" 1 script\r\n",
	}
	for _, other := range others(c, n) {
		must(t, other.Pause())
	}
	for _, request := range requests {
		conn, err := net.Dial("tcp", n.Client)
		must(t, err)
		_, err = conn.Write([]byte(request))
		must(t, errors.Join(err, conn.Close()))
	}
	stall(t, 700*time.Millisecond, others(c, n)...)
	client := dial(t, n)
	for key := range requests {
		if err := harness.Await(leaderBound, func(ctx context.Context) error { return client.Get(ctx, key).Err() }); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
}
