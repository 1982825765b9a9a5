//go:build e2e

package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/chaos/history"
	clients "shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/harness"
)

// TestLiveMoveLeadersKilled holds a move in each of its phases with a failpoint, and
// kills the leaders of both groups there. All keys are in the shard that moves.
func TestLiveMoveLeadersKilled(t *testing.T) {
	t.Parallel()
	bin, err := harness.FailpointBinary()
	must(t, err)
	points := filepath.Join(t.TempDir(), "points")
	specs := harness.Three(1)
	for _, name := range []string{"x", "y", "z"} {
		specs = append(specs, harness.Spec{Name: name, Groups: []int{2}})
	}
	for i := range specs {
		specs[i].Bin, specs[i].Env = bin, []string{"SHARDKV_FAILPOINTS=@" + points}
	}
	s := startLiveShard(t, 1, specs)
	var targets []clients.Target
	for _, n := range s.c.Nodes {
		targets = append(targets, clients.Target{Name: n.Name, Addr: n.Client})
	}
	bulk := rounds(100, 2000)
	must(t, clients.Fill(targets, bulk))
	l := clients.Start(4, 1, func() []clients.Target { return targets })
	func() {
		defer l.Stop()
		for _, point := range []string{
			"driver.chunk.after=delay:1s@3", "driver.catchup.before=delay:1s@1", "group.freeze.committed=delay:1s@1",
			"group.flip.stepped=delay:1s@1", "driver.drop.after=delay:1s@1",
		} {
			leaders := []*harness.Node{leader(t, s.c, 1), leader(t, s.c, 2)}
			must(t, os.WriteFile(points, []byte(point), 0o600))
			s.startMove()
			must(t, harness.Await(time.Minute, func(context.Context) error {
				for _, n := range s.c.Nodes {
					if strings.Contains(n.LogTail(100), "fired "+point) {
						return nil
					}
				}
				return errors.New(point + " has not fired")
			}))
			must(t, errors.Join(leaders[0].Kill(), leaders[1].Kill(), os.WriteFile(points, nil, 0o600)))
			must(t, s.c.AwaitServing(time.Minute))
			must(t, s.c.Start(leaders...))
			must(t, s.c.AwaitServing(time.Minute))
		}
	}()
	j := l.Judge(t.Context(), history.Options{})
	if faults := append(j.Faults, clients.Filled(targets, bulk)...); j.Report.Verdict() != history.Legal || len(faults) > 0 {
		t.Errorf("%v\n%s", j.Report, strings.Join(faults, "\n"))
	}
	t.Log(j.Report)
	replicasEqual(t, s.c.Nodes[0])
}
