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
	"reflect"
	"strings"
	"testing"
	"time"

	workload "shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
	"shardkv/node/api"
)

// thisRelease is the Spec.Bin of the binary under test.
const thisRelease = ""

// lastRelease returns the Spec.Bin of the last release.
func lastRelease(t testing.TB) string {
	t.Helper()
	bin, err := harness.Released(harness.LastRelease)
	must(t, err)
	return bin
}

// clusterOf starts three nodes with one binary.
func clusterOf(t *testing.T, bin string, groups ...int) *harness.Cluster {
	specs := harness.Three(groups...)
	for i := range specs {
		specs[i].Bin = bin
	}
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, c.Start())
	awaitCheck(t, c.Nodes[0])
	return c
}

// typedCluster starts three nodes with one binary that hold every type in 16 databases.
// unchanged checks that a node still reads the same.
func typedCluster(t *testing.T, bin string, groups ...int) (c *harness.Cluster, unchanged func(*harness.Node)) {
	c = clusterOf(t, bin, groups...)
	reads := writeAllTypes(t, c.Nodes[0])
	reads = reads[:len(reads)-1] // DBSIZE would count the keys of clients
	return c, keepsReplies(t, c.Nodes[0], reads)
}

// keepsReplies returns a check that a node answers reads as source does now.
func keepsReplies(t *testing.T, source *harness.Node, reads []string) func(*harness.Node) {
	want := repliesTo(t, source, reads...)
	return func(n *harness.Node) {
		t.Helper()
		for i, got := range repliesTo(t, n, reads...) {
			if !reflect.DeepEqual(got, want[i]) {
				t.Fatalf("%s at %s: %.200s, want %.200s", reads[i], n.Name, fmt.Sprint(got), fmt.Sprint(want[i]))
			}
		}
	}
}

// awaitCheck waits as the manual says: until status --check exits with 0.
func awaitCheck(t testing.TB, n *harness.Node) {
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

func versionAt(t *testing.T, n *harness.Node) version.Cluster {
	return version.Cluster(cliJSON[api.Status](t, n, "status").Cluster.Version)
}

func wantVersion(t *testing.T, want version.Cluster, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		if got := versionAt(t, n); got != want {
			t.Fatalf("%s shows cluster version %d, want %d", n.Name, got, want)
		}
	}
}

func finalizeRefused(t *testing.T, n *harness.Node, words string, flags ...string) {
	t.Helper()
	before := versionAt(t, n)
	_, errs, status := n.CLI(time.Minute, append([]string{"upgrade", "finalize"}, flags...)...)
	if status != 1 || !strings.Contains(errs, words) || strings.Count(errs, "\n") != 1 {
		t.Fatalf("finalize: exit status %d and %q, want 1 and one line with %q", status, errs, words)
	}
	wantVersion(t, before, n)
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
		n.Bin = old
		wantRefusedStart(t, n, fmt.Sprint("format version ", version.Latest))
		n.Bin = thisRelease
	}
	must(t, c.Start())
	awaitCheck(t, c.Nodes[0])
}

// wantRefusedStart checks that a node exits with a reason, and does not change its directory.
func wantRefusedStart(t *testing.T, n *harness.Node, reason string) {
	t.Helper()
	before := fileDigests(t, n.Dir, "*")
	must(t, n.Start())
	if status, err := n.ExitCode(); err != nil || status != 1 || !strings.Contains(n.LogTail(1), reason) {
		t.Errorf("%s: exit status %d, %v: %s", n.Name, status, err, n.LogTail(1))
	}
	if !maps.Equal(before, fileDigests(t, n.Dir, "*")) {
		t.Errorf("the refused start changed the directory of %s", n.Name)
	}
}
