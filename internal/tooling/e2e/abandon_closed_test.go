//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/node/api"
)

func TestAbandonSparesClosedReplica(t *testing.T) {
	skipIfShort(t)
	w := newWreck(t, 2, 1)
	n := w.Node("g2x")
	w.kill("g2x")
	obstacle := filepath.Join(n.Dir, "groups", "2", "force.json") // The replica stays closed while this is unreadable.
	must(t, os.Mkdir(obstacle, 0o750))
	must(t, n.Start())
	w.await("the replica's fault", func(s api.Status) bool { return strings.Contains(strings.Join(s.Problems, "\n"), "force.json") })
	out, errs, status := w.ctl.CLI(time.Minute, "group", "abandon", "2", "--accept-data-loss")
	if status != 1 || !strings.Contains(errs, "g2x has a replica of group 2 that is not open") {
		t.Fatalf("exit status %d, want a refusal:\n%s%s", status, out, errs)
	}
	must(t, os.Remove(obstacle))
	must(t, w.AwaitServing(leaderBound))
	w.check()
}
