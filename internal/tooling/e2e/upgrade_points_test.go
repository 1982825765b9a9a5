//go:build e2e

package e2e

import (
	"encoding/json"
	"slices"
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/backup/archive"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
	"shardkv/node/api"
)

// upgradePoints runs `backup follow` on the host of a node during an upgrade. The long form
// adds a follower of the old release that nobody restarts.
type upgradePoints struct {
	t        *testing.T
	node     *harness.Node
	old, bin string // the follower's first and present binary
	follower *harness.Process
	dirs     []string // the first is that of follower
	periods  []pointPeriod
}

// pointPeriod is a time in which all points must pass the same check.
type pointPeriod struct {
	points    map[string][]archive.Point // by folder
	finalized bool
	check     func(*harness.Node)
}

func followUpgrade(t *testing.T, n *harness.Node) *upgradePoints {
	u := &upgradePoints{t: t, node: n, old: n.Bin, bin: n.Bin}
	for range testsize.Pick(1, 2) {
		u.dirs = slices.Insert(u.dirs, 0, t.TempDir())
		u.follower = runFollowerOf(t, n.Bin, n.HTTP, u.dirs[0])
	}
	return u
}

// useReleaseOfNode restarts the follower if its host has another binary by now.
func (u *upgradePoints) useReleaseOfNode() {
	if u.bin != u.node.Bin {
		stopFollower(u.t, u.follower)
		u.bin = u.node.Bin
		u.follower = runFollowerOf(u.t, u.bin, u.node.HTTP, u.dirs[0])
		awaitPoint(u.t, u.dirs[0])
	}
}

// beginPeriod waits for a point of each follower.
func (u *upgradePoints) beginPeriod(check func(*harness.Node)) {
	period := pointPeriod{points: map[string][]archive.Point{}, check: check}
	period.finalized = cliJSON[api.Status](u.t, u.node, "status").Cluster.Version > int(version.V6)
	for _, dir := range u.dirs {
		points := awaitPoint(u.t, dir)
		period.points[dir] = points[len(points)-1:]
	}
	u.periods = append(u.periods, period)
	u.wantFormats(period.finalized)
}

// endPeriod adds the middle point of the last period. In a round of restarts, the nodes' releases differ then.
func (u *upgradePoints) endPeriod() {
	if len(u.periods) == 0 {
		return
	}
	chosen := u.periods[len(u.periods)-1].points
	for _, dir := range u.dirs {
		listed := listedPoints(u.t, dir)
		middle := listed[(slices.Index(listed, chosen[dir][0])+len(listed))/2]
		chosen[dir] = slices.Compact(append(chosen[dir], middle))
	}
}

// wantFormats checks that sort keys and the state for a resume wait for finalize, and that settings do not.
func (u *upgradePoints) wantFormats(finalized bool) {
	var sortKeys, resume, settings bool
	manifests, _ := filesOfPoints(u.t, u.dirs[0]+"/points/*.json")
	for _, data := range manifests {
		var m struct {
			Version  int
			Resume   []byte
			Settings *backup.Settings
		}
		must(u.t, json.Unmarshal(data, &m))
		sortKeys = sortKeys || m.Version >= 5
		resume = resume || m.Resume != nil
		settings = settings || m.Settings != nil
	}
	if sortKeys != finalized || resume != finalized || u.bin == thisRelease && !settings {
		u.t.Fatalf("finalized: %t, sort keys: %t, resume: %t, settings: %t", finalized, sortKeys, resume, settings)
	}
}

// wantRestored restores the chosen points, and returns a node that holds the last. The short form
// takes only the periods next to finalize and the last. The old release restores the last one before finalize too.
func (u *upgradePoints) wantRestored(unchanged func(*harness.Node)) *harness.Node {
	stopFollower(u.t, u.follower)
	restore := func(n *harness.Node, dir string, p archive.Point, check func(*harness.Node)) {
		u.t.Logf("restoring %+v from %s", p, dir)
		repliesTo(u.t, n, "FLUSHALL", "FUNCTION FLUSH")
		wantBackup(u.t, n, 0, "restored", "restore", dir, "--at", p.Time.Format(archive.TimeLayout))
		check(n)
		unchanged(n)
	}
	first := slices.IndexFunc(u.periods, func(p pointPeriod) bool { return p.finalized })
	before := u.periods[first-1]
	old := harness.Three(1)[0]
	old.Bin = u.old
	restore(startShape(u.t, 4, 1, 1, old).Nodes[0], u.dirs[0], before.points[u.dirs[0]][0], before.check)

	n := emptyNode(u.t, 4, 1)
	for _, dir := range slices.Backward(u.dirs) {
		wantBackup(u.t, n, 0, "verified every", "verify", dir)
		for _, period := range testsize.Pick([]pointPeriod{before, u.periods[first], u.periods[len(u.periods)-1]}, u.periods) {
			for _, p := range testsize.Pick(period.points[dir][:1], period.points[dir]) {
				restore(n, dir, p, period.check)
			}
		}
	}
	return n
}
