//go:build e2e

package e2e

import (
	"slices"
	"testing"

	"shardkv/internal/backup/archive"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
)

// upgradePoints runs `backup follow` on the host of a node during an upgrade. The long form
// adds a follower of the old release that nobody restarts.
type upgradePoints struct {
	t         *testing.T
	unchanged func(*harness.Node) // holds in every point
	node      *harness.Node
	from      version.Cluster    // the old release's
	old, bin  string             // the follower's first and present binary
	followers []*harness.Process // the first is restarted with its node
	dirs      []string           // of each
	periods   []pointPeriod
}

// pointPeriod is a time in which all points must pass the same check.
type pointPeriod struct {
	points map[string][]archive.Point // by folder
	check  func(*harness.Node)
}

func followUpgrade(t *testing.T, n *harness.Node, unchanged func(*harness.Node)) *upgradePoints {
	u := &upgradePoints{t: t, unchanged: unchanged, node: n, from: versionAt(t, n), old: n.Bin, bin: n.Bin}
	for range testsize.Pick(1, 2) {
		dir := t.TempDir()
		u.dirs = append(u.dirs, dir)
		u.followers = append(u.followers, runFollowerOf(t, n.Bin, n.HTTP, dir))
	}
	return u
}

// useReleaseOfNode restarts the follower if its host has another binary by now.
func (u *upgradePoints) useReleaseOfNode() {
	if u.bin != u.node.Bin {
		stopFollower(u.t, u.followers[0])
		u.bin = u.node.Bin
		u.followers[0] = runFollowerOf(u.t, u.bin, u.node.HTTP, u.dirs[0])
		awaitPoint(u.t, u.dirs[0])
	}
}

// beginPeriod waits for a point of each follower. If this release has saved it at the old cluster version, the old one restores it.
func (u *upgradePoints) beginPeriod(check func(*harness.Node)) {
	period := pointPeriod{points: map[string][]archive.Point{}, check: check}
	for _, dir := range u.dirs {
		points := awaitPoint(u.t, dir)
		period.points[dir] = points[len(points)-1:]
	}
	u.periods = append(u.periods, period)
	if u.bin == thisRelease && versionAt(u.t, u.node) == u.from {
		spec := harness.Three(1)[0]
		spec.Bin = u.old
		old := startShape(u.t, 4, 1, 1, spec)
		u.restore(old.Nodes[0], u.dirs[0], period.points[u.dirs[0]][0], check)
		must(u.t, old.Close())
	}
}

// endPeriod adds the middle point of the last period. In a round of restarts, the nodes' releases differ then.
func (u *upgradePoints) endPeriod() {
	if len(u.periods) == 0 {
		return
	}
	chosen := u.periods[len(u.periods)-1].points
	for _, dir := range u.dirs {
		listed := listedPoints(u.t, dir)
		// A full copy may have taken the place of the period's first point.
		first := slices.IndexFunc(listed, func(p archive.Point) bool { return p.ID == chosen[dir][0].ID })
		middle := listed[(first+len(listed))/2]
		chosen[dir] = slices.Compact(append(chosen[dir], middle))
	}
}

func (u *upgradePoints) restore(n *harness.Node, dir string, p archive.Point, check func(*harness.Node)) {
	u.t.Logf("restoring %+v from %s", p, dir)
	repliesTo(u.t, n, "FLUSHALL", "FUNCTION FLUSH")
	wantBackup(u.t, n, 0, "restored", "restore", dir, "--at", p.Time.Format(archive.TimeLayout))
	check(n)
	u.unchanged(n)
}

// wantRestored stops the followers, restores the chosen points, and returns a node that holds the last.
// The short form takes only the last three periods, of which one is before finalize.
func (u *upgradePoints) wantRestored() *harness.Node {
	for _, follower := range u.followers {
		stopFollower(u.t, follower)
	}
	n := emptyNode(u.t, 4, 1)
	for _, dir := range slices.Backward(u.dirs) {
		wantBackup(u.t, n, 0, "verified every", "verify", dir)
		for _, period := range testsize.Pick(u.periods[len(u.periods)-3:], u.periods) {
			for _, p := range testsize.Pick(period.points[dir][:1], period.points[dir]) {
				u.restore(n, dir, p, period.check)
			}
		}
	}
	return n
}
