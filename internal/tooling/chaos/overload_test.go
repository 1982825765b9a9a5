//go:build chaos

package chaos

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	overloadTime  = 6 * time.Second // of each kind; longer than client.timeout
	overloadDrain = time.Minute     // for the requests under way at its end
)

// TestOverload sends many large requests of each kind to a leader and a follower. The nodes
// stay within the memory that `shardkv check` prints, the requests succeed or are refused in
// words that name overload, and a bystander's commands all succeed.
func TestOverload(t *testing.T) {
	run := func(t *testing.T, specs []harness.Spec) {
		c := startForOverload(t, specs)
		fillForOverload(t, c.Nodes[0])
		for _, o := range overloads() {
			t.Run(o.name, func(t *testing.T) { o.run(t, c) })
		}
	}
	t.Run("defaults", func(t *testing.T) { run(t, threeWith("", 1)) })
	t.Run("1GiB", func(t *testing.T) { run(t, threeWith(oneGiB, 1)) })
}

// BenchmarkBystander reports how long a bystander's commands wait at most beside each load of TestOverload.
func BenchmarkBystander(b *testing.B) {
	c := startForOverload(b, threeWith("", 1))
	fillForOverload(b, c.Nodes[0])
	for _, o := range overloads() {
		b.Run(o.name, func(b *testing.B) {
			for b.Loop() {
				for command, wait := range o.run(b, c) {
					b.ReportMetric(float64(wait.Milliseconds()), command+"-ms")
				}
			}
		})
	}
}

// threeWith describes three nodes with the same settings and groups.
func threeWith(settings string, groups ...int) []harness.Spec {
	specs := harness.Three(groups...)
	for i := range specs {
		specs[i].Extra = settings
	}
	return specs
}

func startForOverload(t testing.TB, specs []harness.Spec) *harness.Cluster {
	c, err := harness.New(t.TempDir(), harness.Settings{Name: "overload", Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			c.Logs(t.Output(), 10)
		}
		c.Close()
	})
	must(t, c.Start())
	must(t, c.AwaitServing(formBound))
	return c
}

// run returns the bystanders' longest waits, by command.
func (o overload) run(t testing.TB, c *harness.Cluster) map[string]time.Duration {
	requests := make([]request, cmp.Or(o.distinct, o.clients))
	for i := range requests {
		requests[i] = encodeRequest(o.send(i))
	}
	var watchers, clients sync.WaitGroup
	var mu sync.Mutex
	waits := map[string]time.Duration{}
	watching, stop := context.WithCancel(t.Context())
	for _, n := range c.Nodes {
		limit := promisedMemory(t, n)
		watchers.Go(func() { capMemory(watching, t, n, limit) })
		bystander := &harness.Client{Addr: n.Client}
		_, _, err := bystander.Do("PING") // under the load, this process may be too slow to dial in time
		must(t, err)
		watchers.Go(func() {
			slowest := standBy(watching, t, n, bystander)
			mu.Lock()
			defer mu.Unlock()
			for command, wait := range slowest {
				waits[command] = max(waits[command], wait)
			}
		})
	}
	loading, cancel := context.WithTimeout(t.Context(), o.length())
	defer cancel()
	outcomes := map[string]int{}
	for i := range o.clients {
		clients.Go(func() {
			o.client(loading, c.Nodes[i%2].Client, requests[i%len(requests)], func(outcome string) {
				mu.Lock()
				defer mu.Unlock()
				if outcomes[outcome]++; o.enough > 0 && outcomes[o.goal()] >= o.enough {
					cancel()
				}
			})
		})
	}
	clients.Wait()
	stop()
	watchers.Wait()
	t.Logf("outcomes: %v", outcomes)
	if n := outcomes[o.goal()]; !o.deaf && n < cmp.Or(o.enough, o.clients/20) {
		t.Errorf("only %d requests of %d clients ended as %q", n, o.clients, o.goal())
	}
	for outcome := range maps.Keys(outcomes) {
		overloaded := strings.Contains(outcome, "overload") && (strings.HasPrefix(outcome, "-OOM") || strings.HasPrefix(outcome, "-TRYAGAIN"))
		// A write in doubt also stops the commands that must follow it.
		if outcome != o.goal() && !overloaded && !(o.writes && strings.Contains(outcome, "-TIMEOUT")) {
			t.Errorf("%d requests ended with %s", outcomes[outcome], outcome)
		}
	}
	for _, n := range c.Nodes {
		must(t, harness.Await(overloadDrain, func(ctx context.Context) error { return budgetIsFree(ctx, n) }))
	}
	return waits
}

// client repeats its request until ctx ends, and reports how each ended.
func (o overload) client(ctx context.Context, addr string, r request, report func(outcome string)) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		report(err.Error())
		return
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(o.length() + overloadDrain))
	hangsUp := o.deaf || o.enough > 0
	if hangsUp {
		// A reset gives up the request. After a plain close, the kernel would go on delivering
		// it, and the node would have to execute one more for each client.
		if err := conn.(*net.TCPConn).SetLinger(0); err != nil {
			report(err.Error())
			return
		}
		defer context.AfterFunc(ctx, func() { conn.Close() })()
	}
	if o.deaf {
		r.send(conn)
		<-ctx.Done()
		return
	}
	for in := bufio.NewReaderSize(conn, 64<<10); ctx.Err() == nil; {
		go r.send(conn)
		outcome := "done"
		for range r.replies {
			refusal, err := skipReply(in)
			if err != nil {
				if !hangsUp || ctx.Err() == nil {
					report("a lost connection")
				}
				return
			} else if refusal != "" && !strings.HasPrefix(refusal, "-EXECABORT") {
				outcome = refusal
			}
		}
		report(outcome)
	}
}

// skipReply reads a reply without keeping it, and returns the last error in it.
func skipReply(r *bufio.Reader) (refusal string, err error) {
	for left := 1; left > 0 && err == nil; left-- {
		var line []byte
		if line, err = r.ReadSlice('\n'); err != nil {
			break
		}
		switch line[0] {
		case '-':
			refusal = string(line[:len(line)-2])
		case '*', '$':
			if n, _ := strconv.Atoi(string(line[1 : len(line)-2])); line[0] == '*' {
				left += max(n, 0)
			} else if n >= 0 {
				_, err = r.Discard(n + 2)
			}
		}
	}
	return refusal, err
}

// standBy sends small commands, a transaction and a script until ctx ends. It returns the longest wait of each.
func standBy(ctx context.Context, t testing.TB, n *harness.Node, c *harness.Client) map[string]time.Duration {
	key := "bystander:" + n.Name
	defer c.Close()
	slowest := map[string]time.Duration{}
	for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
		for _, request := range [][][]string{
			{{"PING"}}, {{"SET", key, "1"}}, {{"GET", key}}, {{"MULTI"}, {"INCR", key}, {"GET", key}, {"EXEC"}},
			{{"EVAL", "return redis.call('GET', KEYS[1])", "1", key}},
		} {
			start := time.Now()
			if r := c.Pipeline(request...); r[len(r)-1].Err != nil {
				t.Errorf("the bystander's %s at %s: %v", request[0][0], n.Name, r[len(r)-1].Err)
			}
			command := request[0][0]
			slowest[command] = max(slowest[command], time.Since(start).Round(time.Millisecond))
		}
	}
	t.Logf("%s: the bystander waited %v at most", n.Name, slowest)
	return slowest
}

func promisedMemory(t testing.TB, n *harness.Node) int64 {
	stdout, stderr, _ := n.CLI(time.Minute, "check", "-o", "json", n.File)
	var check struct {
		Memory int64 `json:"memory_bytes"`
	}
	if err := json.Unmarshal([]byte(stdout), &check); err != nil {
		t.Fatalf("check: %v: %s", err, stderr)
	}
	return check.Memory
}

// capMemory kills a node that passes its limit, as the kernel would in a container. That
// drops mapped files first, so they do not count.
func capMemory(ctx context.Context, t testing.TB, n *harness.Node, limit int64) {
	var peak int64
	for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
		_, anonymous, err := n.RSS()
		if peak = max(peak, anonymous); err != nil || peak > limit {
			t.Errorf("%s took %d of %d MiB: %v", n.Name, peak>>20, limit>>20, errors.Join(err, n.Kill()))
			return
		}
	}
	t.Logf("%s: %d of %d MiB at most", n.Name, peak>>20, limit>>20)
}

// budgetIsFree returns an error while anything is counted for clients that have left.
func budgetIsFree(ctx context.Context, n *harness.Node) error {
	all, err := n.Metrics(ctx)
	for _, pool := range []string{"client_output", "work", "commands", "reads"} {
		if used, ok := all[`shardkv_memory_used_bytes{pool="`+pool+`"}`]; err == nil && (!ok || used != 0) {
			err = fmt.Errorf("%s uses %.0f bytes of the pool %s (exported: %v)", n.Name, used, pool, ok)
		}
	}
	return err
}
