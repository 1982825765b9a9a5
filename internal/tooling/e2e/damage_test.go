//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// TestDamagedBeforeItForms damages the ctrler's files of a node before there is a
// cluster: an id under which nothing was promised is made anew; a promise is not
// given up, and log and status say what to do, which then helps.
func TestDamagedBeforeItForms(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 64, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Three(1)...)
	n := c.Nodes[0]
	id := filepath.Join(n.Dir, "ctrler", "replica.json")
	must(t, n.Start())
	must(t, harness.Await(10*time.Second, func(context.Context) error { _, err := os.Stat(id); return err }))
	must(t, harness.Await(10*time.Second, func(ctx context.Context) error { _, err := n.Status(ctx); return err }))
	must(t, n.Kill())
	must(t, os.Truncate(id, 20))
	must(t, n.Start())
	must(t, harness.Await(10*time.Second, func(ctx context.Context) error {
		s, err := n.Status(ctx)
		text := strings.Join(s.Problems, "\n")
		if err == nil && (strings.Contains(text, "ctrler replica") || !strings.Contains(text, "has not formed")) {
			err = fmt.Errorf("problems: %q", s.Problems)
		}
		return err
	}))
	must(t, n.Kill())
	must(t, os.WriteFile(filepath.Join(n.Dir, "ctrler", "PROMISE"), []byte("damaged"), 0o600))
	must(t, n.Start())
	const advice = "start it with an empty data directory"
	logged(t, n, "ctrler replica is down.*PROMISE does not match its checksum.*"+advice)
	named(t, n, "ctrler replica on a is down: .*"+advice)
	must(t, n.Kill())
	must(t, n.Wipe())
	must(t, c.Start())
	must(t, c.AwaitServing(3*formBound))
	oneCluster(t, c)
}
