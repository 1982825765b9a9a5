package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"shardkv/node/config"
)

// usedDir makes the directory of a member with further files, and returns its node's id.
func usedDir(t *testing.T, left bool, files ...string) (config.Config, string) {
	c := testConfig(t.TempDir())
	c.ResetIfDrained = true
	d, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	err = d.SetCluster(Cluster{ID: "k", Name: c.Cluster.Name, Shards: c.Cluster.Shards, Placement: c.Cluster.Placement})
	for _, file := range files {
		err = errors.Join(err, os.MkdirAll(filepath.Dir(d.Path(file)), 0o700), os.WriteFile(d.Path(file), []byte("x"), 0o600))
	}
	if left {
		err = errors.Join(err, d.MarkLeft())
	}
	if err != nil {
		t.Fatal(err)
	}
	return c, d.Node()
}

// A kill may have ended an earlier reset after any number of its deletions.
func TestResetBeginsAfresh(t *testing.T) {
	for deleted := range len(memberFiles) + 1 {
		c, id := usedDir(t, true, append([]string{"notes.txt", "groups/1.deleted/table"}, memberFiles...)...)
		for _, name := range memberFiles[:deleted] {
			os.Remove(filepath.Join(c.DataDir, name))
		}
		d, err := Open(c)
		if err != nil {
			t.Fatal(err)
		}
		d.Close()
		if d.Node() == id || d.Cluster().ID != "" || absent(d.Path("notes.txt")) || !absent(d.Path(UsersFile)) {
			t.Errorf("after %d deletions: node %s of cluster %q", deleted, d.Node(), d.Cluster().ID)
		}
	}
}

func TestResetKeepsData(t *testing.T) {
	for _, file := range []string{"ctrler/log", "groups/1/table", "groups/1.quarantine/table"} {
		c, _ := usedDir(t, true, file)
		_, err := Open(c)
		refusal(t, err, "still has replicas")
		if absent(filepath.Join(c.DataDir, file)) || absent(filepath.Join(c.DataDir, clusterFile)) {
			t.Errorf("with %s, files were deleted", file)
		}
	}
	c, id := usedDir(t, false)
	d, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if d.Node() != id || d.Cluster().ID != "k" {
		t.Error("a member without replicas was reset")
	}
}
