package datadir

import (
	"os"
	"slices"
	"testing"

	"shardkv/internal/shard"
	"shardkv/node/config"
)

// What a crash leaves of a deletion goes, and what it leaves of a rebuild stays.
func TestReplicasOnDisk(t *testing.T) {
	d, err := Open(config.Config{Name: "a", DataDir: t.TempDir()})
	must(t, err)
	defer d.Close()
	replicas := map[shard.GID]*Replica{}
	for _, gid := range []shard.GID{0, 2, 3, 4, 1001} {
		replicas[gid] = d.Replica(gid)
	}
	must(t, os.MkdirAll(d.Path(groupsDir, "lost+found"), 0o750))
	must(t, os.Symlink(t.TempDir(), replicas[4].Path))
	for _, r := range replicas {
		must(t, r.Load())
	}
	must(t, replicas[2].rename(replicas[2].Path+deleted))
	_, err = replicas[3].Quarantine()
	must(t, err)
	want := func(gids ...shard.GID) {
		t.Helper()
		if got, err := d.Replicas(); !slices.Equal(got, gids) || !absent(replicas[2].Path+deleted) {
			t.Fatalf("got %v, %v; want %v", got, err, gids)
		}
	}
	want(0, 3, 4, 1001)
	for _, r := range replicas {
		must(t, r.Delete())
	}
	want()
}
