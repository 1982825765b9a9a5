package supervisor

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/local/datadir"
)

// wantKept checks the reasons of the copies that status names.
func (r *rig) wantKept(reasons ...string) {
	r.t.Helper()
	settle()
	lines := r.s.Warnings()
	if len(lines) != len(reasons) {
		r.t.Fatalf("the warnings are %q, want %q", lines, reasons)
	}
	for i, c := range r.cfg.Dir.Kept() {
		if !strings.Contains(lines[i], r.sl.title+" on a "+reasons[i]) || !strings.Contains(lines[i], c.Path) {
			r.t.Fatalf("the warning is %q, want %q and %s", lines[i], reasons[i], c.Path)
		}
	}
}

// giveState makes a replica one that has taken part in its group.
func giveState(t *testing.T, dir *datadir.Replica) {
	raft := filepath.Join(dir.Path, group.RaftDir)
	must(t, errors.Join(os.MkdirAll(raft, 0o750), os.WriteFile(filepath.Join(raft, "floor"), nil, 0o600)))
}

func wantState(t *testing.T, copies []datadir.Copy) {
	t.Helper()
	if len(copies) != 1 {
		t.Fatalf("the copies are %v", copies)
	}
	_, err := os.Stat(filepath.Join(copies[0].Path, group.RaftDir, "floor"))
	must(t, err)
}

func TestDivergedReplicaIsKeptUntilTheDiskIsShort(t *testing.T) {
	for _, linked := range []bool{false, true} {
		eachRole(t, func(t *testing.T, r *rig) {
			if path, elsewhere := r.sl.dir.Path, filepath.Join(t.TempDir(), "replica"); linked {
				must(t, errors.Join(os.Rename(path, elsewhere), os.Symlink(elsewhere, path)))
			}
			giveState(t, r.sl.dir)
			r.fail(consensus.ErrDiverged)
			r.servers.Store(&[]consensus.Server{{ID: r.onDisk().ServerID, Voter: true}})
			r.want(2, 0, "")
			r.fail(consensus.ErrDamaged) // A later rebuild leaves the copy alone.
			r.stop()
			r.start()
			r.wantKept("has diverged")
			wantState(t, r.cfg.Dir.Kept())
			r.short.Store(true)
			r.wantKept()
		})
	}
}

// A snapshot that runs out of space also makes the disk short for a moment.
func TestRebuildWithoutRoomWaitsForTheKeptCopy(t *testing.T) {
	eachRole(t, func(t *testing.T, r *rig) {
		r.fail(consensus.ErrDiverged)
		r.noRoom.Store(true)
		r.short.Store(true)
		<-time.After(3 * time.Second)
		r.short.Store(false)
		r.wantKept("has diverged")
		if line := r.s.Warnings()[0]; !strings.HasSuffix(line, "the new replica waits for that space") {
			t.Errorf("the warning is %q", line)
		}
	})
}

func TestKeptCopyStaysWhileItIsSalvaged(t *testing.T) {
	eachRole(t, func(t *testing.T, r *rig) {
		giveState(t, r.sl.dir)
		r.fail(consensus.ErrDiverged)
		log, err := consensus.OpenLog(filepath.Join(r.cfg.Dir.Kept()[0].Path, group.RaftDir))
		must(t, err)
		r.short.Store(true)
		r.wantKept("has diverged")
		wantState(t, r.cfg.Dir.Kept())
		must(t, log.Close())
		r.wantKept()
	})
}

// A lost host returns after its group was abandoned, or has got other hosts.
func TestFencedSurplusReplicaIsKept(t *testing.T) {
	for _, survivor := range []string{"", "b.1"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			must(t, c.dir.SetCluster(datadir.Cluster{ID: "k"}))
			c.set([]shard.GID{7}, needed)
			giveState(t, c.dir.Replica(7))
			c.dir.Recoveries.Fence = func(shard.GID, datadir.Recovery, datadir.Recovery) error { return nil }
			must(t, c.dir.Recoveries.Add(7, datadir.Recovery{Generation: 1, Survivor: survivor}))
			c.set([]shard.GID{}, notNeeded)
			c.want(nil, nil)
			wantState(t, c.dir.Kept())
		})
	}
}
