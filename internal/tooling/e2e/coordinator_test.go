//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// lockTimeout is how long the locks of a dead coordinator may last.
const lockTimeout = 10 * time.Second

// TestCoordinatorKilled kills a gateway at each step of a transaction over all groups.
// The gateway stays down, so the groups must finish the transaction by themselves.
func TestCoordinatorKilled(t *testing.T) {
	t.Parallel()
	bin, err := harness.FailpointBinary()
	must(t, err)
	c := three(t, 1, 2, 3)
	for _, step := range []struct {
		point string
		want  int64 // how often the transaction takes effect
	}{{"txn.commit.before", 0}, {"txn.apply.before", 1}, {"txn.forget.before", 1}} {
		t.Run(step.point, func(t *testing.T) {
			gateway, err := c.Add(harness.Spec{Name: step.point, Bin: bin, Env: []string{"SHARDKV_FAILPOINTS=" + step.point + "=kill"}})
			must(t, err)
			must(t, gateway.Start())
			must(t, c.AwaitServing(leaderBound))
			var increments [][]string
			for i := range 20 {
				increments = append(increments, []string{"INCR", fmt.Sprint(i, step.point)})
			}
			before, err := recoveredRecords(t.Context(), c)
			must(t, err)
			start := time.Now()
			if r := execUntilKilled(t, gateway, increments); r.Outcome == harness.Refused || r.Outcome == harness.OK && step.want == 0 {
				t.Fatalf("EXEC: %+v", r)
			}
			survivor := harness.Client{Addr: c.Nodes[0].Client}
			defer survivor.Close()
			for _, incr := range increments {
				if got, _, err := survivor.Retry(lockTimeout, incr...); got != step.want+1 {
					t.Fatalf("%s: %v, %v; want %d", incr, got, err, step.want+1)
				}
			}
			took := time.Since(start)
			if t.Logf("all keys were written after %v", took); took > lockTimeout {
				t.Errorf("the locks lasted longer than %v", lockTimeout)
			}
			must(t, harness.Await(lockTimeout, func(ctx context.Context) error {
				if after, err := recoveredRecords(ctx, c); after <= before {
					return fmt.Errorf("no record was recovered: %v", err)
				}
				return nil
			}))
		})
	}
	replicasEqual(t, c.Nodes[0])
}

// execUntilKilled returns the result of an EXEC that ends its node at a failpoint.
func execUntilKilled(t *testing.T, n *harness.Node, commands [][]string) harness.Result {
	t.Helper()
	conn := harness.Client{Addr: n.Client}
	defer conn.Close()
	results := conn.Pipeline(slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})...)
	exec := results[len(results)-1]
	if _, err := n.ExitCode(); err != nil || !strings.Contains(n.LogTail(10), "failpoint: fired") {
		t.Fatalf("the failpoint did not fire: %v; EXEC: %+v", err, exec)
	}
	return exec
}

func recoveredRecords(ctx context.Context, c *harness.Cluster) (total float64, err error) {
	for _, n := range c.Nodes[:3] {
		count, err := n.Metric(ctx, "shardkv_transaction_recovered_records_total")
		if err != nil {
			return 0, err
		}
		total += count
	}
	return total, nil
}
