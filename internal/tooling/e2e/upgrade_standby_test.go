//go:build e2e

package e2e

import (
	"path/filepath"
	"testing"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
)

// Both sites begin with the last release. The standby is upgraded first, then both are rolled back and upgraded
// again, with a switchover after each round. A site's follower changes its release with the site's last node.
func TestUpgradeWithStandby(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	old, dir := lastRelease(t), filepath.Join(t.TempDir(), "points")
	primary, standby := clusterOf(t, old, 1), clusterOf(t, old, 1)
	wantStandby(t, standby.Nodes[0], 0, "is a standby", "demote")
	followers := map[*harness.Cluster]*harness.Process{}
	var sentinels []string
	for _, site := range []*harness.Cluster{primary, standby} {
		followers[site] = runFollowerOf(t, old, site.Nodes[0].HTTP, dir)
		for _, n := range site.Nodes {
			sentinels = append(sentinels, n.Client)
		}
	}
	bank := startStandbyBank(t, sentinels...)
	awaitCopies := func() {
		bank.awaitTransfers(t)
		awaitStandbyPoint(t, standby.Nodes[0])
	}
	roll := func(site *harness.Cluster, bin string) {
		for _, n := range site.Nodes {
			restartWith(t, n, bin)
			awaitCopies()
		}
		stopFollower(t, followers[site])
		followers[site] = runFollowerOf(t, bin, site.Nodes[0].HTTP, dir)
		awaitCopies()
	}
	switchOver := func() {
		wantStandby(t, primary.Nodes[0], 0, "is a standby at", "demote")
		wantStandby(t, standby.Nodes[0], 0, "with all writes", "promote", dir)
		primary, standby = standby, primary
		awaitCopies()
	}
	awaitCopies()
	for _, bin := range []string{thisRelease, old, thisRelease} {
		roll(standby, bin)
		switchOver()
		roll(standby, bin)
	}
	for _, site := range []*harness.Cluster{standby, primary} {
		cli(t, site.Nodes[0], 0, "upgrade", "finalize")
		wantVersion(t, version.Latest, site.Nodes...)
		awaitCopies()
	}
	awaitRegistration(t, primary.Nodes[0])
	switchOver()

	bank.stop()
	wantBalancedBank(t, primary.Nodes[0])
	if got := numberAt(t, primary.Nodes[0], "transfers"); got < bank.acked.Load() || got > bank.acked.Load()+bank.inDoubt.Load() {
		t.Errorf("%d transfers are stored, of %d that were acknowledged and %d in doubt", got, bank.acked.Load(), bank.inDoubt.Load())
	}
	wantStandby(t, standby.Nodes[0], 0, "equals the point", "check", dir)
	wantBackup(t, primary.Nodes[0], 0, "verified", "verify", dir)
}
