//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// groupBehindGateway starts one group and, as the last node, a gateway. All have the Extra and Env of a model.
func groupBehindGateway(t *testing.T, model harness.Spec) *harness.Cluster {
	specs := append(harness.Three(1), harness.Spec{Name: "gateway"})
	for i := range specs {
		specs[i].Extra = model.Extra
		specs[i].Env = model.Env
	}
	return startShape(t, 16, 3, 1, specs...)
}

// The leader gives a forwarded script half of the timeout. That must not shorten the time of others.
func TestScriptsOutlastAStall(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := groupBehindGateway(t, harness.Spec{Extra: "[client]\ntimeout = \"10s\"\n"})
	home := leader(t, c, 1)
	local, remote := dialPatiently(t, home), dialPatiently(t, c.Node("gateway"))
	awaitForwarded(t, home, func() { remote.Eval(t.Context(), countingScript, []string{"k"}) })
	var clients sync.WaitGroup
	defer clients.Wait()
	for _, n := range c.Nodes[:3] {
		if n != home {
			must(t, n.Pause())
			defer func() { must(t, n.Resume()) }()
		}
	}
	for i, client := range []*redis.Client{local, local, remote} {
		script := countingScript
		if i == 0 { // It logs nothing, but makes the others queue and share a commit.
			script = "return redis.call('exists', KEYS[1])"
		}
		clients.Go(func() {
			if err := client.Eval(t.Context(), script, []string{"k"}).Err(); err != nil {
				t.Errorf("script %d: %v", i, err)
			}
		})
		<-time.After(100 * time.Millisecond)
	}
	<-time.After(6 * time.Second)
}

func TestScriptsOutliveTheirLeaderWithLogTimeAhead(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := groupBehindGateway(t, harness.Spec{Env: []string{"SHARDKV_CLOCK_OFFSET=11m"}})
	home := leader(t, c, 1)
	client := dialPatiently(t, c.Node("gateway"))
	awaitForwarded(t, home, func() { client.Eval(t.Context(), countingScript, []string{"other"}) })
	var clients sync.WaitGroup
	var answered atomic.Int64
	for range 20 {
		clients.Go(func() {
			for home.Running() {
				if err := client.Eval(t.Context(), countingScript, []string{"k"}).Err(); err != nil {
					t.Error(err)
					return
				}
				answered.Add(1)
			}
		})
	}
	<-time.After(time.Second)
	must(t, home.Kill())
	clients.Wait()
	if stored, err := client.Get(t.Context(), "k").Int64(); stored != answered.Load() {
		t.Errorf("%d scripts were answered, and %d took effect: %v", answered.Load(), stored, err)
	}
}

func TestNoTimeoutComesEarly(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const timeout = 2 * time.Second
	c := startShape(t, 16, 1, 1, harness.Three(1)[0], harness.Spec{Name: "gateway", Extra: "[client]\ntimeout = \"2s\"\n"})
	client := dialPatiently(t, c.Nodes[1])
	var clients sync.WaitGroup
	var timeouts atomic.Int64
	for _, call := range [][]any{{"INCR", "a"}, {"MSET", "b", 1, "c", 1}, {"EVAL", countingScript, 1, "d"}} {
		clients.Go(func() {
			for err := error(nil); err == nil; {
				start := time.Now()
				err = client.Do(t.Context(), call...).Err()
				if !redis.HasErrorPrefix(err, "TIMEOUT") {
					continue
				}
				timeouts.Add(1)
				if took := time.Since(start); took < timeout {
					t.Errorf("%v got -TIMEOUT after %v", call, took)
				}
			}
		})
	}
	<-time.After(timeout * 9 / 16)
	must(t, c.Nodes[0].Pause())
	clients.Wait()
	if timeouts.Load() == 0 {
		t.Error("no write was in doubt")
	}
}

// awaitForwarded repeats a call until a leader has committed it.
func awaitForwarded(t *testing.T, home *harness.Node, call func()) {
	const committed = transactions + `{outcome="ok"}`
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		before, _ := home.Metric(ctx, committed)
		call()
		if after, _ := home.Metric(ctx, committed); after == before {
			return errors.New("the script is not forwarded")
		}
		return nil
	}))
}

// keyOfGroup returns some key that a group serves.
func keyOfGroup(t *testing.T, n *harness.Node, gid uint32) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("key", i); cliJSON[api.Location](t, n, "locate", key).GID == gid {
			return key
		}
	}
}

// What a connection reads after -TIMEOUT must stay true when its script arrives after all.
func TestLateScriptWithUndeclaredKeys(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const script = "redis.call('incr', KEYS[1]) return redis.call('incr', ARGV[1])"
	for _, test := range []struct {
		name  string
		known bool // earlier runs have written to the other group too
	}{{name: "first time"}, {name: "again", known: true}} {
		t.Run(test.name, func(t *testing.T) {
			specs := []harness.Spec{{Name: "a", Groups: []int{1}}, {Name: "b", Ctrler: true, Groups: []int{2}}, {Name: "gateway", Extra: "[client]\ntimeout = \"2s\"\n"}}
			c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1, RoundTrip: time.Millisecond}, specs...)
			must(t, c.Start())
			must(t, c.AwaitServing(leaderBound))
			home, gateway := c.Nodes[0], c.Nodes[2]
			keyOfGroup(t, gateway, 2) // Both groups must have joined.
			declared, other := keyOfGroup(t, gateway, 1), keyOfGroup(t, gateway, 2)
			must(t, c.AwaitServing(leaderBound))
			conn := &harness.Client{Addr: gateway.Client}
			defer conn.Close()
			usual := declared
			if test.known {
				usual = other
			}
			run := func() { _, _, _ = conn.Do("EVAL", script, "1", declared, usual) }
			awaitForwarded(t, home, run)

			var heal func()
			must(t, harness.Await(leaderBound, func(context.Context) error {
				run() // A leader that has just answered is not probed.
				heal = home.StallPeerPort()
				_, outcome, err := conn.Do("EVAL", script, "1", declared, other)
				if outcome != harness.Unknown {
					heal()
					return fmt.Errorf("the script is not in doubt: %v", err)
				}
				return nil
			}))
			seen, _, err := conn.Do("GET", other)
			heal()
			if test.known != strings.HasPrefix(fmt.Sprint(err), "TRYAGAIN") {
				t.Errorf("GET in the other group: %v, %v", seen, err)
			}
			if err != nil {
				seen, _, err = conn.Retry(leaderBound, "GET", other)
				must(t, err)
			}
			<-time.After(time.Second)
			if now := do(t, gateway, "GET", other); now != seen {
				t.Errorf("the key has changed from %v to %v", seen, now)
			}
		})
	}
}
