//go:build redis

package differential

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// TestCluster runs the grammars against three processes with a group each, so that
// most commands on several keys are distributed transactions.
func TestCluster(t *testing.T) {
	t.Parallel()
	for _, run := range []struct {
		name, pattern string
		draws, depth  int
		draw          func(grammar, *rand.Rand) []command
	}{
		{"plain", "testdata/*.txt", 400, 1, grammar.next},
		{"multi", "testdata/*.txt", 200, 1, grammar.inMulti},
		{"lua", "testdata/*.txt", 200, 1, grammar.inScript},
		{"session", "testdata/cluster/*.txt", 600, 1, grammar.next},
		{"pipelines", "testdata/*.txt", 400, 60, grammar.inAnyForm},
		{"session-pipelines", "testdata/cluster/*.txt", 600, 60, grammar.next},
	} {
		t.Run(run.name, func(t *testing.T) {
			t.Parallel()
			nodes := startCluster(t)
			compare(t, run.pattern, run.draws, run.depth, run.draw, emptied(nodes))
			if n, err := nodes[0].Metric(t.Context(), `shardkv_transaction_attempts_total{result="two_phase"}`); n == 0 {
				t.Errorf("no transaction spanned groups: %v", err)
			}
		})
	}
}

// TestWideBatches runs the grammars against one group, where EXECs and pipelines need no transaction.
func TestWideBatches(t *testing.T) {
	t.Parallel()
	nodes := startGroups(t, []int{1}, nil, nil)
	compare(t, "testdata/*.txt", 400, 8, grammar.withoutScripts, emptied(nodes))
	n, err := nodes[0].Metric(t.Context(), `shardkv_wide_batches_total{outcome="ok"}`)
	t.Logf("%v wide batches at one node", n)
	if n == 0 {
		t.Errorf("no wide batch was executed: %v", err)
	}
}

// TestForwardedScripts runs the grammars in scripts at nodes that do not lead the only group.
func TestForwardedScripts(t *testing.T) {
	t.Parallel()
	nodes := startGroups(t, nil, nil, []int{1})
	declaring := func(g grammar, rng *rand.Rand) []command {
		script := g.inScript(rng)
		script[0].args = slices.Concat(script[0].args[:2], []string{"1", "declared"}, script[0].args[3:])
		return script
	}
	compare(t, "testdata/*.txt", 200, 8, declaring, emptied(nodes))
	if n, err := nodes[2].Metric(t.Context(), "shardkv_transactions_total"); n < 100 {
		t.Errorf("the leader ran %v scripts: %v", n, err)
	}
}

// emptied returns a function that empties a cluster and connects to it.
func emptied(nodes []*harness.Node) func(*testing.T, int) (server, eventSource) {
	return func(t *testing.T, protocol int) (server, eventSource) {
		ask := connect(t, protocol, "tcp", nodes[0].Client, nodes[1].Client)
		for _, args := range [][]string{{"FLUSHALL"}, {"SCRIPT", "FLUSH"}, {"FUNCTION", "FLUSH"}} {
			if reply := ask(command{args: args})[0]; reply != "+OK" {
				t.Fatalf("%s: %s", args, reply)
			}
		}
		return ask, listenAt(t, nodes[2])
	}
}

func startCluster(t *testing.T) []*harness.Node { return startGroups(t, []int{1}, []int{2}, []int{3}) }

// startGroups starts three nodes, each with the only replica of some groups.
func startGroups(t *testing.T, ofA, ofB, ofC []int) []*harness.Node {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "a", Ctrler: true, Groups: ofA}, harness.Spec{Name: "b", Groups: ofB}, harness.Spec{Name: "c", Groups: ofC})
	must(err)
	t.Cleanup(func() {
		must(c.Close())
		c.ReleasePorts()
	})
	must(c.Start())
	must(harness.Await(time.Minute, func(ctx context.Context) error {
		var config struct{ Groups map[string]any }
		if err := c.Nodes[0].Get(ctx, "/v1/config", &config); len(config.Groups) < len(ofA)+len(ofB)+len(ofC) {
			return fmt.Errorf("%d groups have joined: %v", len(config.Groups), err)
		}
		return nil
	}))
	must(c.AwaitServing(time.Minute))
	return c.Nodes
}

// several joins a few forms, so that a transaction reads its own writes.
func (g grammar) several(random *rand.Rand) (commands []command) {
	for range 1 + random.IntN(6) {
		commands = append(commands, g.next(random)...)
	}
	return commands
}

func (g grammar) inAnyForm(random *rand.Rand) []command {
	return []func(*rand.Rand) []command{g.next, g.next, g.next, g.next, g.inMulti, g.inScript}[random.IntN(6)](random)
}

// withoutScripts draws short EXECs too, since one slow read keeps a long one out of a wide batch.
func (g grammar) withoutScripts(random *rand.Rand) []command {
	switch random.IntN(4) {
	case 0:
		return g.next(random)
	case 1:
		return g.inMulti(random)
	}
	return multi(append(g.next(random), g.next(random)...))
}

func (g grammar) inMulti(random *rand.Rand) []command {
	return multi(g.several(random))
}

func multi(inner []command) []command {
	return slices.Concat([]command{{args: []string{"MULTI"}}}, inner, []command{{args: []string{"EXEC"}, inner: inner}})
}

// callAll takes a protocol, "call" or "pcall", and commands, each after its length.
const callAll = `redis.setresp(tonumber(ARGV[1]))
local replies, at = {}, 3
while at <= #ARGV do
  local last = at + ARGV[at]
  local reply = redis[ARGV[2]](unpack(ARGV, at + 1, last))
  if reply == nil then reply = 'nil' end
  replies[#replies + 1], at = reply, last + 1
end
return replies`

// inScript declares no keys, so the script fetches each when it needs it.
func (g grammar) inScript(random *rand.Rand) []command {
	call := []string{"call", "pcall", "pcall"}[random.IntN(3)]
	if g.control == valkey { // It words a raised error differently from Redis.
		call = "pcall"
	}
	protocol := 2 + random.IntN(g.protocol-1) // RESP2 would flatten a map in Lua's order
	eval := command{args: []string{"EVAL", callAll, "0", strconv.Itoa(protocol), call}}
	for _, c := range g.several(random) {
		if slices.Contains(c.args, "BLOCK") { // a difference in docs/redis.md
			continue
		}
		c.inLua = true
		eval.args = append(append(eval.args, strconv.Itoa(len(c.args))), c.args...)
		eval.inner = append(eval.inner, c)
	}
	return []command{eval}
}
