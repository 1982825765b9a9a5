//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// TestLargeTransactionKilled kills a gateway before it commits a transaction in parts, and
// with a list half applied. A backup taken at once must show the same outcome as the cluster.
func TestLargeTransactionKilled(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const elements = 40
	bin, err := harness.FailpointBinary()
	must(t, err)
	c := three(t, 1, 2, 3)
	for i, step := range []struct {
		failpoint string
		length    int64
	}{{"txn.commit.before=kill", 0}, {"txn.apply.before=kill@3", elements}} {
		t.Run(step.failpoint, func(t *testing.T) {
			gateway, err := c.Add(harness.Spec{Name: fmt.Sprint("gateway", i), Bin: bin, Env: []string{"SHARDKV_FAILPOINTS=" + step.failpoint}})
			must(t, err)
			must(t, gateway.Start())
			must(t, c.AwaitServing(leaderBound))
			var commands [][]string
			for i := range elements {
				commands = append(commands, []string{"RPUSH", "list", fmt.Sprintf("%0150000d", i)}, []string{"SET", fmt.Sprint("key", i), "v"})
			}
			commands = append(commands, []string{"SET", "long", strings.Repeat("0123456789", 700_000)})
			execUntilKilled(t, gateway, commands)
			dir := t.TempDir()
			wantBackup(t, c.Nodes[0], 0, fmt.Sprintf("keys: %d,", step.length+min(step.length, 2)), "create", dir)
			if got := repliesTo(t, c.Nodes[0], "LLEN list")[0]; got != step.length {
				t.Errorf("the list has %v elements, want %d", got, step.length)
			}
			restored := emptyNode(t, 4, 1)
			wantBackup(t, restored, 0, "keys:", "restore", dir)
			wantSameReplies(t, c.Nodes[0], restored, "LRANGE list 0 19", "LRANGE list 20 -1", "GET long", "MGET key0 key20 key39", "DBSIZE")
		})
	}
	replicasEqual(t, c.Nodes[0])
}
