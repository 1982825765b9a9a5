//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// hangBound is how long another leader may take while a leader's disk hangs.
const hangBound = 5 * time.Second

// TestHangingDisk lets the disk of a group's leader hang, so that every write and
// fsync waits, while its process and network live on: every group that it led has
// another leader within the bound, and the node is a full voter again once its disk
// works.
func TestHangingDisk(t *testing.T) {
	skipIfShort(t)
	c := newCluster(t, harness.Settings{Shards: 64, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Three(1, 2, 3)...)
	for _, n := range c.Nodes {
		ownDisk(t, n.Dir)
	}
	must(t, c.Start())
	must(t, c.AwaitServing(3*formBound))
	for round := range rounds(2, 10) {
		gid := uint32(round%3 + 1)
		victim := leader(t, c, gid)
		release := hang(t, victim.Dir)
		start := time.Now()
		for _, n := range c.Nodes {
			if n == victim {
				continue
			}
			takesWrites(t, n, start)
			s, err := n.Status(t.Context())
			must(t, err)
			for _, g := range s.Groups {
				if g.GID == gid && g.Leader == victim.Name {
					t.Errorf("%s, whose disk hangs, leads group %d on, says %s", victim.Name, gid, n.Name)
				}
			}
		}
		took := time.Since(start)
		t.Logf("round %d: every key takes writes %v after the disk of %s hung", round, took, victim.Name)
		if took > bar(hangBound) {
			t.Errorf("another leader after %v", took)
		}
		release()
		must(t, harness.Await(time.Minute, func(ctx context.Context) error { return fullVoters(ctx, victim, 3) }))
	}
}

// takesWrites returns once keys of all groups take a write through a node.
func takesWrites(t *testing.T, n *harness.Node, since time.Time) {
	t.Helper()
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	bound := 2 * bar(hangBound)
	for i := range 20 {
		for out := harness.Refused; out != harness.OK; {
			if _, out, _ = conn.Do("SET", fmt.Sprint("k", i), "v"); time.Since(since) > bound {
				t.Fatalf("key k%d takes no write through %s %v after a disk hung", i, n.Name, bound)
			}
		}
	}
}

// ownDisk mounts a file system of its own at a directory, which takes root. It is
// gone once the last process that uses it is.
func ownDisk(t *testing.T, dir string) {
	t.Helper()
	image := dir + ".img"
	must(t, os.MkdirAll(dir, 0o755))
	must(t, os.WriteFile(image, nil, 0o600))
	must(t, os.Truncate(image, 2<<30)) // only what is written takes room
	for _, args := range [][]string{{"mkfs.ext4", "-q", image}, {"mount", "-o", "loop", image, dir}} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%q: %v: %s", args, err, out)
		}
	}
	t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
}

// hang freezes the file system at a directory until released, or until this
// process ends in whatever way: a shell waits for that.
func hang(t *testing.T, dir string) (release func()) {
	t.Helper()
	cmd := exec.Command("sh", "-c", `fsfreeze -f "$0" && echo frozen && { read end; fsfreeze -u "$0"; }`, dir)
	cmd.Stderr = os.Stderr
	end, err := cmd.StdinPipe()
	must(t, err)
	said, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	released := false
	release = func() {
		if released {
			return
		}
		released = true
		end.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s stays frozen: %v", dir, err)
		}
	}
	t.Cleanup(release)
	if line, err := bufio.NewReader(said).ReadString('\n'); err != nil {
		t.Fatalf("%s cannot be frozen: %q, %v", dir, line, err)
	}
	return release
}
