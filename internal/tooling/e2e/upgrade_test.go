//go:build e2e

package e2e

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/chaos/history"
	workload "shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
	"shardkv/node/api"
)

// thisRelease is the Spec.Bin of the binary under test.
const thisRelease = ""

func firstRelease(t *testing.T) string   { return releasedBinary(t, harness.FirstRelease) }
func secondRelease(t *testing.T) string  { return releasedBinary(t, harness.SecondRelease) }
func thirdRelease(t *testing.T) string   { return releasedBinary(t, harness.ThirdRelease) }
func fourthRelease(t *testing.T) string  { return releasedBinary(t, harness.FourthRelease) }
func fifthRelease(t *testing.T) string   { return releasedBinary(t, harness.FifthRelease) }
func sixthRelease(t *testing.T) string   { return releasedBinary(t, harness.SixthRelease) }
func seventhRelease(t *testing.T) string { return releasedBinary(t, harness.SeventhRelease) }

func releasedBinary(t *testing.T, commit string) string {
	t.Helper()
	dir, err := harness.Released(commit)
	must(t, err)
	return filepath.Join(dir, "shardkv")
}

// releasedCluster starts the nodes with the first release.
func releasedCluster(t *testing.T, extra string, specs ...harness.Spec) *harness.Cluster {
	t.Helper()
	for i := range specs {
		specs[i].Bin, specs[i].Extra = firstRelease(t), extra
	}
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, c.Start())
	awaitCheck(t, c.Nodes[0])
	return c
}

// awaitCheck waits as the manual says: until status --check exits with 0.
func awaitCheck(t *testing.T, n *harness.Node) {
	t.Helper()
	must(t, harness.Await(90*time.Second, func(ctx context.Context) error {
		if err := n.Serving(ctx); err != nil {
			return err
		}
		if out, errs, status := n.CLI(10*time.Second, "status", "--check"); status != 0 {
			return fmt.Errorf("exit status %d\n%s%s", status, out, errs)
		}
		return nil
	}))
}

func restartWith(t *testing.T, n *harness.Node, bin string) {
	t.Helper()
	if n.Running() {
		if status, err := n.Stop(); err != nil || status != 0 {
			t.Fatalf("%s ended with status %d: %v", n.Name, status, err)
		}
	}
	n.Bin = bin
	must(t, n.Start())
	awaitCheck(t, n)
}

func clientTargets(c *harness.Cluster) (list []workload.Target) {
	for _, n := range c.Nodes {
		list = append(list, workload.Target{Name: n.Name, Addr: n.Client})
	}
	return list
}

func wantVersion(t *testing.T, want version.Cluster, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		if got := cliJSON[api.Status](t, n, "status").Cluster.Version; got != int(want) {
			t.Fatalf("%s shows cluster version %d, want %d", n.Name, got, want)
		}
	}
}

func finalizeRefused(t *testing.T, n *harness.Node, words string, flags ...string) {
	t.Helper()
	before := cliJSON[api.Status](t, n, "status").Cluster.Version
	_, errs, status := n.CLI(time.Minute, append([]string{"upgrade", "finalize"}, flags...)...)
	if status != 1 || !strings.Contains(errs, words) || strings.Count(errs, "\n") != 1 {
		t.Fatalf("finalize: exit status %d and %q, want 1 and one line with %q", status, errs, words)
	}
	wantVersion(t, version.Cluster(before), n)
}

// fileDigests returns the hash of every file below dir whose name matches pattern.
func fileDigests(t *testing.T, dir, pattern string) map[string][32]byte {
	t.Helper()
	sums := map[string][32]byte{}
	must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if match, _ := filepath.Match(pattern, filepath.Base(path)); err != nil || d.IsDir() || !match {
			return err
		}
		b, err := os.ReadFile(path)
		sums[path] = sha256.Sum256(b)
		return err
	}))
	if len(sums) == 0 {
		t.Fatalf("no file %s in %s", pattern, dir)
	}
	return sums
}

// keepsReplicas returns a check that no replica was rebuilt meanwhile, which
// would hide that its files were misread.
func keepsReplicas(t *testing.T, c *harness.Cluster) func() {
	before := fileDigests(t, c.Root, "replica.json")
	return func() {
		t.Helper()
		if !maps.Equal(before, fileDigests(t, c.Root, "replica.json")) {
			t.Error("a replica was rebuilt")
		}
	}
}

// wantRefusedBy checks that an old binary neither opens nor changes the directories of a
// finalized cluster, and starts that again.
func wantRefusedBy(t *testing.T, c *harness.Cluster, old string) {
	t.Helper()
	must(t, c.Close())
	for _, n := range c.Nodes {
		before := fileDigests(t, n.Dir, "*")
		n.Bin = old
		must(t, n.Start())
		if status, err := n.ExitCode(); err != nil || status != 1 || !strings.Contains(n.LogTail(1), fmt.Sprint("format version ", version.Latest)) {
			t.Errorf("the old binary on %s: exit status %d, %v: %s", n.Name, status, err, n.LogTail(1))
		}
		if !maps.Equal(before, fileDigests(t, n.Dir, "*")) {
			t.Errorf("the old binary changed the directory of %s", n.Name)
		}
		n.Bin = thisRelease
	}
	must(t, c.Start())
	awaitCheck(t, c.Nodes[0])
}

// TestUpgradeRolling upgrades, rolls back and upgrades again, host by host,
// under clients and with a move across each restart.
func TestUpgradeRolling(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const bulk = 100
	c := releasedCluster(t, "", harness.Three(1, 2, 3)...)
	a, kept := c.Nodes[0], keepsReplicas(t, c)
	must(t, workload.Fill(clientTargets(c), bulk))
	l := workload.Start(16, 1, func() []workload.Target { return clientTargets(c) })
	stop := sync.OnceFunc(l.Stop)
	defer stop()

	moves := 0
	startMove := func() {
		cli(t, a, 0, "group", []string{"leave", "join"}[moves%2], "3")
		moves++
	}
	for _, bin := range []string{thisRelease, firstRelease(t), thisRelease} {
		for i, n := range c.Nodes {
			before, _, _ := l.Count()
			startMove()
			if i == 1 { // The other release must replay this one's log, too.
				must(t, n.Kill())
			}
			restartWith(t, n, bin)
			replicasEqual(t, n)
			if after, _, _ := l.Count(); after == before {
				t.Fatalf("no command succeeded while %s was replaced", n.Name)
			}
			if bin == thisRelease && i == 0 {
				finalizeRefused(t, a, "an old release runs on b, c")
			}
		}
	}
	wantVersion(t, 1, c.Nodes...)
	if err := dial(t, a).SetBit(t.Context(), "bits", 7, 1).Err(); err == nil || !strings.Contains(err.Error(), "upgrade finalize") {
		t.Errorf("SETBIT at version 1: %v", err)
	}
	wantNotRemoved(t, a, "c", "upgrade finalize")

	startMove()
	cli(t, a, 0, "upgrade", "finalize")
	wantVersion(t, version.Latest, c.Nodes...)
	for _, n := range c.Nodes {
		must(t, dial(t, n).SetBit(t.Context(), "bits", 7, 1).Err())
	}
	awaitCheck(t, a)
	stop()
	j := l.Judge(t.Context(), history.Options{Dir: t.ArtifactDir()})
	ok, refusals, unknown := l.Count()
	t.Logf("%d commands done, %d refused, %d unknown, %d config changes; %v", ok, refusals, unknown, moves, j.Report)
	if faults := slices.Concat(j.Faults, workload.Filled(clientTargets(c), bulk)); j.Report.Verdict() != history.Legal || len(faults) > 0 {
		t.Errorf("the history is %v; %q", j.Report.Verdict(), faults)
	}
	replicasEqual(t, a)

	wantRefusedBy(t, c, firstRelease(t))
	if got, err := dial(t, a).Get(t.Context(), "bits").Result(); got != "\x01" {
		t.Errorf("after a restart at the latest version: %q, %v", got, err)
	}
	kept()
}

// TestUpgradeOpensOldData kills the first release in the middle of a move, with
// writes that are in the log only.
func TestUpgradeOpensOldData(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const bulk, expiring = 600, 200
	c := releasedCluster(t, "[migration]\npull_rate = \"1MiB/s\"\n", harness.Three(1, 2)...)
	a, kept := c.Nodes[0], keepsReplicas(t, c)
	must(t, workload.Fill(clientTargets(c), bulk))
	restartWith(t, a, a.Bin) // This replica has tables as well as a log.
	client, at := dial(t, a), time.Now().Add(time.Hour).UnixMilli()
	for i := range int64(expiring) {
		must(t, client.Do(t.Context(), "SET", fmt.Sprint("ttl", i), i, "PXAT", at+i).Err())
		must(t, client.Incr(t.Context(), "counter").Err())
	}
	must(t, client.Set(t.Context(), "brief", "x", 3*time.Second).Err())
	cli(t, a, 0, "group", "leave", "2")
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		s, err := a.Status(ctx)
		if !slices.ContainsFunc(s.Migrations, func(m api.Migration) bool { return m.State == "pulling" && m.Bytes > 0 }) {
			return fmt.Errorf("no shard is half moved: %v", err)
		}
		return nil
	}))
	must(t, c.Close())

	for _, n := range c.Nodes {
		n.Bin, n.Extra = thisRelease, ""
	}
	must(t, c.Start())
	awaitCheck(t, a)
	wantVersion(t, 1, a)
	client = dial(t, a)
	for i := range int64(expiring) {
		key := fmt.Sprint("ttl", i)
		expiry, err := client.Do(t.Context(), "PEXPIRETIME", key).Int64()
		if value := client.Get(t.Context(), key).Val(); expiry != at+i || value != fmt.Sprint(i) {
			t.Fatalf("%s is %q until %d, want %d until %d: %v", key, value, expiry, i, at+i, err)
		}
	}
	if n, err := client.Get(t.Context(), "counter").Int(); n != expiring {
		t.Errorf("the counter is %d, want %d: %v", n, expiring, err)
	}
	for _, fault := range workload.Filled(clientTargets(c), bulk) {
		t.Error(fault)
	}
	must(t, harness.Await(refusedBound, func(ctx context.Context) error {
		if n, err := client.DBSize(ctx).Result(); n != bulk+expiring+1 {
			return fmt.Errorf("%d keys: %v", n, err)
		}
		return nil
	}))
	replicasEqual(t, a)
	kept()
}

// TestUpgradeSnapshots has each release install a snapshot of the other.
func TestUpgradeSnapshots(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for _, bins := range [][2]string{
		{firstRelease(t), thisRelease}, {thisRelease, firstRelease(t)}, {secondRelease(t), thisRelease}, {thisRelease, secondRelease(t)},
		{thirdRelease(t), thisRelease}, {thisRelease, thirdRelease(t)}, {fourthRelease(t), thisRelease}, {thisRelease, fourthRelease(t)},
		{fifthRelease(t), thisRelease}, {thisRelease, fifthRelease(t)}, {sixthRelease(t), thisRelease}, {thisRelease, sixthRelease(t)},
		{seventhRelease(t), thisRelease}, {thisRelease, seventhRelease(t)},
	} {
		c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Three(1)...)
		a, last := c.Nodes[0], c.Nodes[2]
		a.Bin, c.Nodes[1].Bin, last.Bin = bins[0], bins[0], bins[1]
		must(t, c.Start())
		awaitCheck(t, a)
		must(t, last.Kill())
		must(t, last.Wipe())
		leader(t, c, 1)
		client := dial(t, a)
		for i := range 200 { // More than the log keeps.
			must(t, client.Set(t.Context(), fmt.Sprint("k", i%5), strings.Repeat("x", 900_000+i), time.Hour).Err())
		}
		restartWith(t, last, last.Bin)
		if n, err := last.Metric(t.Context(), `shardkv_raft_snapshot_received_bytes_total{group="1"}`); n == 0 {
			t.Errorf("no snapshot was installed: %v", err)
		}
		replicasEqual(t, a)
		must(t, c.Close())
	}
}

// TestUpgradeWithout finalizes without a dead voter, which then comes back.
func TestUpgradeWithout(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, append(harness.Three(1), harness.Spec{Name: "gateway"})...)
	a, voter, gateway := c.Nodes[0], c.Nodes[2], c.Nodes[3]
	voter.Bin, gateway.Bin = firstRelease(t), secondRelease(t)
	must(t, c.Start())
	awaitCheck(t, gateway)
	awaitCheck(t, a)
	var supports []int
	for _, m := range cliJSON[api.UpgradeStatus](t, a, "upgrade", "status").Members {
		supports = append(supports, m.Supports)
	}
	if !slices.Equal(supports, []int{int(version.Latest), int(version.Latest), 1, 2}) {
		t.Errorf("the members support versions %v", supports)
	}
	finalizeRefused(t, a, "an old release runs on c, gateway", "--without", "c")
	restartWith(t, gateway, thisRelease)
	must(t, voter.Kill())
	leader(t, c, 0)
	finalizeRefused(t, a, "no answer from c")
	finalizeRefused(t, a, `no member "d"`, "--without", "d")
	cli(t, gateway, 0, "upgrade", "finalize", "--without", "c")
	cli(t, a, 0, "upgrade", "finalize")
	must(t, dial(t, a).SetBit(t.Context(), "bits", 7, 1).Err())

	kept := keepsReplicas(t, c)
	must(t, voter.Start())
	named(t, a, "c runs a release that is too old")
	if err := dial(t, voter).Get(t.Context(), "bits").Err(); err == nil || !strings.HasPrefix(err.Error(), "CLUSTERDOWN") && !strings.HasPrefix(err.Error(), "TRYAGAIN") {
		t.Errorf("a read at the old node: %v", err)
	}
	restartWith(t, voter, thisRelease)
	wantVersion(t, version.Latest, c.Nodes...)
	replicasEqual(t, a)
	kept()
}

func TestUpgradeNewClusterIsAtLatest(t *testing.T) {
	t.Parallel()
	c := three(t, 1)
	late, err := c.Add(harness.Spec{Name: "late"})
	must(t, err)
	restartWith(t, late, thisRelease)
	wantVersion(t, version.Latest, c.Nodes...)
	must(t, dial(t, late).SetBit(t.Context(), "bits", 7, 1).Err())
}
