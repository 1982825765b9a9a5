package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/base/durable"
	"shardkv/node/config"
)

func testConfig(dir string) config.Config {
	c := config.Default()
	c.Name, c.DataDir = "a", dir
	return c
}

// refusal wants an identity conflict that says the words.
func refusal(t *testing.T, err error, words string) {
	t.Helper()
	if !errors.Is(err, ErrConflict) || !strings.Contains(err.Error(), words) {
		t.Errorf("%v; want an identity conflict that says %q", err, words)
	}
}

// A directory keeps its node id, is used by one process, and refuses another
// name, another cluster and a node that has left.
func TestIdentity(t *testing.T) {
	c := testConfig(filepath.Join(t.TempDir(), "data"))
	d, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	id := d.self.ID
	if len(id) != 32 {
		t.Errorf("node id %q", id)
	}
	_, err = Open(c)
	refusal(t, err, "in use by another process: stop that one")
	k := Cluster{ID: "k1", Name: c.Cluster.Name, Shards: c.Cluster.Shards, Placement: c.Cluster.Placement}
	if err := errors.Join(d.SetCluster(k), d.SetCluster(k)); err != nil {
		t.Fatal(err)
	}
	other := k
	other.ID = "k2"
	refusal(t, d.SetCluster(other), "k2")
	d.Close()

	for words, edit := range map[string]func(*config.Config){
		`belongs to node "a", the configuration says "b": correct name or data_dir`: func(c *config.Config) { c.Name = "b" },
		"cluster.shards says 257: put it back":                                      func(c *config.Config) { c.Cluster.Shards++ },
		`cluster.placement says "ring": put it back`:                                func(c *config.Config) { c.Cluster.Placement = config.Ring },
		`cluster.name says "other": put it back`:                                    func(c *config.Config) { c.Cluster.Name = "other" },
	} {
		wrong := c
		edit(&wrong)
		refused, err := Open(wrong)
		refusal(t, err, words)
		if refused != nil { // closed already: its owner would fail to close it again
			t.Errorf("%s: an identity came with the error", words)
		}
	}
	if d, err = Open(c); err != nil || d.self.ID != id || d.Cluster().ID != "k1" {
		t.Fatalf("reopened: %v", err)
	}
	if err := d.MarkLeft(); err != nil {
		t.Fatal(err)
	}
	d.Close()
	_, err = Open(c)
	refusal(t, err, "left its cluster for good")
}

// A file of a later format is refused, not misread.
func TestIdentityFormat(t *testing.T) {
	dir := t.TempDir()
	if err := writeJSON(filepath.Join(dir, nodeFile), self{Version: 99}); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(testConfig(dir)); err == nil || !strings.Contains(err.Error(), "format version 99") {
		t.Errorf("%v", err)
	}
}

// If this fails, a node whose identity is lost takes another one and its replicas are
// nobody's, or one that was given another node's replica votes in its place.
func TestReplicasOfAnotherNode(t *testing.T) {
	c := testConfig(t.TempDir())
	d, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	must(t, errors.Join(d.Replica(0).Load(), d.Replica(1).Load()))
	d.self.ID = strings.Repeat("f", 32)
	refusal(t, d.Replica(1).Load(), "1 holds a replica of node")
	refusal(t, d.Replica(0).Load(), "ctrler holds a replica of node")
	if err := errors.Join(d.Close(), os.Remove(d.Path(nodeFile))); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(c); !errors.Is(err, durable.ErrDamaged) || !strings.Contains(err.Error(), "node.json is missing; put it back") {
		t.Errorf("without its identity: %v", err)
	}
}
