//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// TestCancelMove cancels a slow move under checked clients: between live groups, towards
// a dead one, and from a dead one. At last a reload lifts the rate of a move under way.
func TestCancelMove(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	specs := append(harness.Three(1), harness.Spec{Name: "x", Groups: []int{2}}, harness.Spec{Name: "y", Groups: []int{2}}, harness.Spec{Name: "z", Groups: []int{2}})
	for i := range specs {
		specs[i].Extra = "[migration]\npull_rate = '64KiB/s'\n"
	}
	s := startLiveShard(t, 4, specs)
	c, n, second := s.c, s.c.Nodes[0], s.c.Nodes[3:]
	served := func() { t.Helper(); must(t, c.AwaitServing(time.Minute)) }
	copying := func() {
		t.Helper()
		must(t, harness.Await(time.Minute, func(ctx context.Context) error {
			if st, err := n.Status(ctx); err != nil || len(st.Migrations) != 1 || st.Migrations[0].Phase != "copy" {
				return fmt.Errorf("moves: %+v, %v", st.Migrations, err)
			}
			return nil
		}))
	}
	killSecond := func() { must(t, errors.Join(second[0].Kill(), second[1].Kill(), second[2].Kill())) }
	s.giveTo(1)
	served()
	keys := s.fill(16)
	expectCLI(t, n, 0, "no shard is on the move", "migrations", "cancel")
	l := startRecorded(c, 2, 1)

	for _, dead := range []bool{false, true} {
		s.giveTo(2)
		if copying(); dead {
			killSecond()
		}
		t.Log(runbook(t, n, "Cancel moves"))
		expectCLI(t, n, 0, `"gid":1,`, "locate", s.tag, "-o", "json")
		if _, _, err := (&harness.Client{Addr: n.Client}).Retry(time.Minute, "SET", s.tag+"after", "1"); err != nil {
			t.Fatal(err)
		}
		if dead {
			must(t, c.Start(second...))
		}
		served()
	}

	s.giveTo(2)
	copying()
	for _, node := range second {
		node.Extra = "[migration]\npull_rate = 'unlimited'\n"
		must(t, node.Reload())
	}
	served() // four minutes at the old rate
	awaitLines(t, n, nil, nil)

	s.giveTo(1)
	copying()
	killSecond()
	expectCLI(t, n, 0, "1 shard", "migrations", "cancel")
	must(t, c.Start(second...))
	served()
	expectCLI(t, n, 0, `"gid":2,`, "locate", s.tag, "-o", "json")

	judgeRecorded(t, l)
	for i := 0; i < keys; i += 37 {
		if size, err := dial(t, n).StrLen(t.Context(), fmt.Sprint(s.tag, "bulk", i)).Result(); size != 4<<10 {
			t.Fatalf("key %d has %d bytes, %v", i, size, err)
		}
	}
	replicasEqual(t, n)
}
