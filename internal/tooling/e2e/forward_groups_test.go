//go:build e2e

package e2e

import (
	"fmt"
	"sync"
	"testing"

	"shardkv/internal/tooling/harness"
)

// lostAttempts returns how many attempts have met others, on all nodes.
func lostAttempts(t *testing.T, c *harness.Cluster) (lost float64) {
	for _, n := range c.Nodes {
		metrics, err := n.Metrics(t.Context())
		must(t, err)
		lost += metrics[`shardkv_transaction_attempts_total{result="conflict"}`] + metrics[`shardkv_transaction_attempts_total{result="busy"}`]
	}
	return lost
}

// evalAt has clients at some nodes call a script, and returns the number of calls.
func evalAt(t *testing.T, nodes []*harness.Node, script string, keys []string) int {
	const connections, each = 24, 50
	var clients sync.WaitGroup
	for i := range connections {
		client := dialPatiently(t, nodes[i%len(nodes)])
		clients.Go(func() {
			for range each {
				if err := client.Eval(t.Context(), script, keys).Err(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	return connections * each
}

// If this fails, the nodes fight for the keys of a queue that lie in several groups.
func TestScriptsOverSeveralGroupsShareAQueue(t *testing.T) {
	skipIfShort(t)
	const both = "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])"
	for _, test := range []struct {
		name, script string
		oldLeader    bool
	}{
		{"both keys", both, false},
		{"the first key unused", "return redis.call('incr', KEYS[2])", false},
		{"a leader of the last release", both, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			specs := []harness.Spec{{Name: "a", Ctrler: true, Groups: []int{1}}, {Name: "b", Groups: []int{2}}, {Name: "gateway"}}
			if test.oldLeader {
				specs[0].Bin = lastRelease(t)
			}
			c := startShape(t, 16, 1, 2, specs...)
			keys := []string{keyOfGroup(t, c.Nodes[2], 1), keyOfGroup(t, c.Nodes[2], 2)}
			for range 20 {
				do(t, c.Nodes[2], "EVAL", test.script, "2", keys[0], keys[1])
			}
			if ran, _ := c.Nodes[2].Metric(t.Context(), transactions+`{outcome="ok"}`); ran < 20 {
				t.Errorf("only %v of a lone client's 20 scripts ran at its node", ran)
			}
			calls := 20 + evalAt(t, c.Nodes, test.script, keys)
			if got := do(t, c.Nodes[2], "GET", keys[1]); got != fmt.Sprint(calls) {
				t.Errorf("%v of %d scripts took effect", got, calls)
			}
			ran, err := c.Nodes[0].Metric(t.Context(), transactions+`{outcome="ok"}`)
			must(t, err)
			t.Logf("the leader ran %v of %d scripts, and %v attempts were lost", ran, calls, lostAttempts(t, c))
			if ran < 0.8*float64(calls) || lostAttempts(t, c) > 0.05*float64(calls) {
				t.Error("they do not share a queue")
			}
		})
	}
}
