//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// lineClient sends commands whose arguments have no spaces.
type lineClient struct {
	*harness.Client
	t testing.TB
}

func dialLines(t testing.TB, addr string) lineClient {
	c := &harness.Client{Addr: addr}
	t.Cleanup(c.Close)
	return lineClient{c, t}
}

func (c lineClient) do(format string, args ...any) any {
	c.t.Helper()
	line := fmt.Sprintf(format, args...)
	reply, _, err := c.Do(strings.Fields(line)...)
	if err != nil {
		c.t.Errorf("%.60s: %v", line, err)
	}
	return reply
}

func TestQueues(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, g := threeAndGateway(t)
	testQueues(t, c, g)
}

func TestQueuesOnOneGroup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 8, CtrlerReplicas: 1, GroupReplicas: 1}, harness.Three(1)[0], harness.Spec{Name: "g"})
	must(t, c.Start())
	must(t, c.AwaitServing(time.Minute))
	testQueues(t, c, c.Node("g"))
}

func testQueues(t *testing.T, c *harness.Cluster, g *harness.Node) {
	t.Run("idle workers log nothing", func(t *testing.T) { idleWorkersLogNothing(t, c, g) })
	t.Run("pops keep priority", func(t *testing.T) { popsKeepPriority(t, c, g) })
}

func idleWorkersLogNothing(t *testing.T, c *harness.Cluster, gateway *harness.Node) {
	client := dialLines(t, gateway.Client)
	for _, key := range []string{"s", "t", "u"} {
		client.do("XGROUP CREATE %s g $ MKSTREAM", key)
	}
	polls := []string{
		"BRPOP a b c d 0.001", "BLMOVE a b LEFT LEFT 0.001", "BZPOPMIN a 0.001", "RPOP a", "LMOVE a b LEFT LEFT", "ZPOPMIN a", "SPOP a",
		"XREADGROUP GROUP g one BLOCK 1 STREAMS s >", "XREADGROUP GROUP g many BLOCK 1 STREAMS s t u > > >",
		"XREADGROUP GROUP g polls STREAMS t s > >", "XREADGROUP GROUP g history STREAMS s 0", "XAUTOCLAIM s g claims 1000 0",
	}
	// The first round creates the consumers, and the clean-up of its transactions is logged later.
	var seen []int64
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		seen = seenTimes(client.do("XINFO STREAM s FULL"))
		before, err := c.LogEntries(ctx)
		if err != nil {
			return err
		}
		for _, poll := range polls {
			client.do("%s", poll)
		}
		after, err := c.LogEntries(ctx)
		if err != nil || after > before {
			return fmt.Errorf("%d log entries, %v", after-before, err)
		}
		return nil
	}))
	later := seenTimes(client.do("XINFO STREAM s FULL"))
	if len(seen) != 5 || len(later) != 5 {
		t.Fatalf("the consumers were seen at %v and %v", seen, later)
	}
	for i := range seen {
		if later[i] <= seen[i] {
			t.Errorf("the consumers were seen at %v, and after another poll at %v", seen, later)
		}
	}
	client.do("LPUSH a job")
	if got := client.do("RPOP a"); got != "job" {
		t.Errorf("an idle connection pops %v", got)
	}
}

func seenTimes(info any) (times []int64) {
	items, _ := info.([]any)
	for i, item := range items {
		if item == "seen-time" {
			times = append(times, items[i+1].(int64))
		}
		times = append(times, seenTimes(item)...)
	}
	return times
}

// Each round gives all queues a job at once, which wakes several workers.
func popsKeepPriority(t *testing.T, c *harness.Cluster, gateway *harness.Node) {
	const queues, rounds = 6, 8
	var workers sync.WaitGroup
	var taken sync.Map
	for i := range queues * rounds {
		worker := dialLines(t, []*harness.Node{gateway, c.Nodes[0]}[i%2].Client)
		workers.Go(func() {
			var job any
			for job == nil && !t.Failed() {
				job = worker.do("BRPOP q0 q1 q2 q3 q4 q5 3")
			}
			if _, twice := taken.LoadOrStore(fmt.Sprint(job), true); twice {
				t.Errorf("%s was taken twice", job)
			}
		})
	}
	awaitReplyWith(t, gateway, fmt.Sprint("blocked_clients:", queues*rounds/2), "INFO", "clients")
	client := dialLines(t, c.Nodes[1].Client)
	for round := range rounds {
		pushes := [][]string{{"MULTI"}}
		for q := range queues {
			pushes = append(pushes, []string{"LPUSH", fmt.Sprint("q", q), fmt.Sprint(round)})
		}
		must(t, client.Pipeline(append(pushes, []string{"EXEC"})...)[queues+1].Err)
		// Queues only shrink now, so none may have a job after a later one was seen empty.
		for left := true; left && !t.Failed(); {
			emptied := false
			left = false
			for q := queues - 1; q >= 0; q-- {
				full := client.do("LLEN q%d", q) == int64(1)
				if full && emptied {
					t.Errorf("round %d: a worker has passed over q%d", round, q)
				}
				left, emptied = left || full, emptied || !full
			}
		}
	}
	workers.Wait()
}
