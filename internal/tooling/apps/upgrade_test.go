//go:build apps

package apps

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// The cluster has no password, key or certificate, and listens beyond loopback. Its programs use the last release's
// files of deploy/clients, and must see no error through the upgrade, its rollback, a second upgrade and finalize.
func TestUpgradeUnprotectedWithOldClientFiles(t *testing.T) {
	old, err := harness.Released(harness.LastRelease)
	must(t, err)
	c := newCluster(t)
	for _, n := range c.Nodes {
		n.Bin = old
	}
	h := startInNamespaces(t, c)
	var sentinels []string
	for _, n := range c.Nodes {
		sentinels = append(sentinels, n.Client)
	}
	t.Setenv("SENTINELS", strings.Join(sentinels, ","))
	writers := startOldWriters(t)

	// An operator who has not set the variable gets the line that names it, and can put the old binary back.
	a := c.Nodes[0]
	must(t, a.Kill())
	a.Bin = ""
	a.Env = []string{"SHARDKV_LISTEN_UNPROTECTED="}
	must(t, a.StartUnder(h.links[0].Wrap()...))
	if status, err := a.ExitCode(); err != nil || status != 1 || !strings.Contains(a.LogTail(1), "SHARDKV_LISTEN_UNPROTECTED=client,") {
		t.Fatalf("exit status %d, %v: %s", status, err, a.LogTail(1))
	}
	a.Bin = old
	a.Env = nil
	must(t, a.StartUnder(h.links[0].Wrap()...))
	awaitHealthy(t, c)

	for _, bin := range []string{"", old, ""} {
		for i, n := range c.Nodes {
			if status, err := n.Stop(); err != nil || status != 0 {
				t.Fatalf("%s ended with status %d: %v", n.Name, status, err)
			}
			n.Bin = bin
			must(t, n.StartUnder(h.links[i].Wrap()...))
			must(t, c.AwaitServing(bound))
			awaitHealthy(t, c)
			awaitProgress(t, jobsInStep, writers...)
		}
	}
	admin(t, a, "upgrade", "finalize")
	awaitProgress(t, jobsInStep, writers...)
	finish(t, writers...)
	admin(t, a, "verify")
}

// startOldWriters starts the programs with the last release's files of deploy/clients.
func startOldWriters(t *testing.T) (writers []onceWriter) {
	source, err := harness.ReleaseSource(harness.LastRelease)
	must(t, err)
	t.Setenv(clientFilesVariable, filepath.Join(source, "deploy", "clients"))
	programs := oncePrograms()
	programs["go-redis"] = []string{filepath.Join(t.TempDir(), "once_client")}
	build := exec.Command("go", "build", "-C", filepath.Join(source, "internal/tooling/apps/testdata/once_client"), "-buildvcs=false", "-o", programs["go-redis"][0])
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for name, args := range programs {
		writers = append(writers, startWriter(t, "mymaster", name, args))
	}
	awaitProgress(t, jobsInStep, writers...)
	return writers
}
