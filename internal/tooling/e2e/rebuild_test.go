//go:build e2e

package e2e

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/base/durable"
	"shardkv/internal/tooling/harness"
)

// checksums returns the CRC of every file under a directory, by relative path.
func checksums(t *testing.T, dir string) map[string]uint32 {
	t.Helper()
	sums := map[string]uint32{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := os.ReadFile(filepath.Join(dir, path))
		sums[path] = crc32.ChecksumIEEE(b)
		return err
	}))
	return sums
}

// editFile changes or creates a file and returns a function that undoes that.
func editFile(t *testing.T, path string, edit func([]byte) []byte) (undo func()) {
	t.Helper()
	b, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		must(t, os.WriteFile(path, edit(nil), 0o600))
		return func() { must(t, os.Remove(path)) }
	}
	must(t, err)
	must(t, os.WriteFile(path, edit(bytes.Clone(b)), 0o600))
	return func() { must(t, os.WriteFile(path, b, 0o600)) }
}

func damageID(t *testing.T, n *harness.Node, replica string) (undo func()) {
	return editFile(t, filepath.Join(n.Dir, replica, "replica.json"), func(b []byte) []byte { return b[:20] })
}

func awaitHealthy(t *testing.T, n *harness.Node) {
	t.Helper()
	named(t, n, `^$`)
	cli(t, n, 0, "verify")
	if got := do(t, n, "GET", victim); got != intact {
		t.Errorf("%s holds %v", victim, got)
	}
}

// Replicas with files of a newer release stay stopped, while the same node
// rebuilds a damaged one. With readable files they go on as the same servers.
func TestNewerReplicaStaysStopped(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1, 2)
	n := c.Nodes[0]
	do(t, n, "SET", victim, intact)
	awaitHealthy(t, n)
	_, err := n.Stop()
	must(t, err)
	server := serverID(n)
	undoGroup := editFile(t, filepath.Join(n.Dir, "groups/1/raft/floor"), func([]byte) []byte { return durable.Seal([]byte{99}) })
	undoCtrler := editFile(t, filepath.Join(n.Dir, "ctrler/replica.json"), func([]byte) []byte {
		b := []byte(`{"version": 99`)
		return fmt.Appendf(b, ",\n  \"checksum\": \"%08x\"\n}\n", crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
	})
	damageID(t, n, "groups/2")
	before := map[string]map[string]uint32{}
	for _, dir := range []string{"ctrler", "groups/1/raft"} {
		before[dir] = checksums(t, filepath.Join(n.Dir, dir))
	}
	must(t, n.Start())
	logged(t, n, `quarantined files are deleted.* group=2`)
	named(t, c.Nodes[1], `ctrler replica on a is stopped.*newer release`)
	named(t, c.Nodes[1], `replica of group 1 on a is stopped.*newer release`)
	cli(t, n, 3, "status", "--check")
	must(t, n.Kill())
	if lines := strings.Count(n.LogTail(1<<20), "newer release"); lines != 2 {
		t.Errorf("%d log lines for two replicas", lines)
	}
	for dir, sums := range before {
		if !maps.Equal(sums, checksums(t, filepath.Join(n.Dir, dir))) {
			t.Errorf("%s was changed", dir)
		}
	}
	undoGroup()
	undoCtrler()
	must(t, n.Start())
	if awaitHealthy(t, n); serverID(n) != server {
		t.Error("the replica was rebuilt")
	}
}

// Two followers come back damaged while their leader, which was paused, still
// believes that it leads. Neither gives up its files.
func TestTwoDamagedReplicasKeepTheirFiles(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for gid, replica := range []string{"ctrler", "groups/1"} {
		t.Run(replica, func(t *testing.T) {
			t.Parallel()
			c := compared(t)
			awaitHealthy(t, c.Nodes[0])
			first := leader(t, c, uint32(gid))
			followers := others(c, first)
			must(t, first.Pause())
			var undo []func()
			var before []map[string]uint32
			for _, n := range followers {
				must(t, n.Kill())
				undo = append(undo, damageID(t, n, replica))
				before = append(before, checksums(t, filepath.Join(n.Dir, replica)))
			}
			must(t, c.Start(followers...))
			for _, n := range followers {
				logged(t, n, "replica is down")
			}
			must(t, first.Resume())
			named(t, first, `(?s)has no leader`)
			for i, n := range followers {
				named(t, first, "on "+n.Name+" is damaged .* once a majority")
				if !maps.Equal(before[i], checksums(t, filepath.Join(n.Dir, replica))) {
					t.Fatalf("%s changed its files", n.Name)
				}
			}
			must(t, followers[0].Kill())
			undo[0]()
			must(t, followers[0].Start())
			logged(t, followers[1], "quarantined files are deleted")
			awaitHealthy(t, first)
		})
	}
}

// A second voter is lost while a replica is being rebuilt. Moving the quarantined
// files back restores the majority.
func TestQuarantinedReplicaIsRestored(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 3, JoinAll: true},
		harness.Spec{Name: "ctl", Ctrler: true}, harness.Spec{Name: "a", Groups: []int{1}},
		harness.Spec{Name: "b", Groups: []int{1}}, harness.Spec{Name: "c", Groups: []int{1}})
	must(t, c.Start())
	must(t, c.AwaitServing(3*formBound))
	ctl, n, lost := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	do(t, n, "SET", victim, intact)
	awaitHealthy(t, n)
	must(t, ctl.Kill()) // holds the rebuild up: a new replica asks the ctrler for its epoch
	must(t, n.Kill())
	repair := damageID(t, n, "groups/1")
	dir := filepath.Join(n.Dir, "groups/1")
	before := checksums(t, dir)
	must(t, n.Start())
	madeAnew(t, n, "is damaged")
	must(t, n.Kill())
	must(t, lost.Kill())
	must(t, lost.Wipe())
	must(t, c.Start(ctl, n, lost))
	named(t, n, "group 1 has no leader")
	named(t, n, "group 1 on a has old files in quarantine")
	must(t, n.Kill())
	if !maps.Equal(before, checksums(t, dir+".quarantine")) {
		t.Fatal("the quarantined files were changed")
	}
	must(t, os.Rename(dir, dir+".new"))
	must(t, os.Rename(dir+".quarantine", dir))
	repair()
	must(t, n.Start())
	awaitHealthy(t, n)
}
