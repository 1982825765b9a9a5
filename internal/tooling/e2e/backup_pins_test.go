//go:build e2e

package e2e

import (
	"context"
	"testing"

	"shardkv/internal/backup/archive"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/pointtest"
)

func openPoints(t *testing.T, n *harness.Node) *pointtest.Points {
	points, err := pointtest.Open(t.Context(), t.TempDir(), n.Post)
	must(t, err)
	t.Cleanup(points.Close)
	return points
}

func nextPoint(t *testing.T, points *pointtest.Points, keys int64) (point archive.Point) {
	t.Helper()
	must(t, harness.Await(leaderBound, func(context.Context) (err error) {
		point, err = points.Save(t.Context(), false)
		return err
	}))
	if point.Keys != keys {
		t.Errorf("the point has %d keys, want %d", point.Keys, keys)
	}
	if points.Cut().Lasting {
		must(t, points.Check(t.Context(), point))
	}
	return point
}

func TestPinsAcrossAMoveAndAnElection(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShape(t, 16, 3, 2, append(harness.Three(1, 2), harness.Spec{Name: "gateway"})...)
	n := c.Node("gateway")
	awaitCheck(t, n)
	addNumbered(t, n, "MSET", "k%d v", 1000)
	points := openPoints(t, n)
	nextPoint(t, points, 1000)

	wantBackup(t, n, 0, "created", "create", t.TempDir())
	cli(t, n, 0, "group", "leave", "--wait", "2")
	repliesTo(t, n, "DEL k1 k2 k3 k4")
	nextPoint(t, points, 996)
	if replaced := points.Cut().Replaced(); len(replaced) != 8 {
		t.Errorf("8 shards have moved, and these are replaced: %v", replaced)
	}

	repliesTo(t, n, "DEL k5", "SET k6 changed")
	status, err := n.Status(t.Context())
	must(t, err)
	must(t, c.Node(status.Groups[0].Leader).Kill())
	nextPoint(t, points, 995)
	if replaced := points.Cut().Replaced(); len(replaced) != 0 {
		t.Errorf("an election has replaced %v", replaced)
	}
}
