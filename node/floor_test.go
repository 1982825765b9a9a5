package node

import (
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/version"
	"shardkv/membership"
	"shardkv/node/local/datadir"
)

func filesBelow(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		data, _ := os.ReadFile(path) // A folder has none.
		files[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// If this fails, the first host of a rolling upgrade from an old release can neither serve nor go back.
func TestNodeStopsBesideAnOldRelease(t *testing.T) {
	t.Parallel()
	options := DevOptions{Nodes: 3, Groups: 1, Replicas: 3, Shards: 16, ClientPort: devPort(t)}
	c, other := options.node(1, t.TempDir()), options.node(0, t.TempDir())
	dir, err := datadir.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	if err := dir.SaveVersion(version.Floor - 1); err != nil {
		t.Fatal(err)
	}
	dir.Close()
	before := filesBelow(t, c.DataDir)
	old, err := membership.Open(t.Context(), membership.Config{
		Self:        membership.Member{Name: other.Name, Node: strings.Repeat("0", 32), Shards: 16, Supports: version.Floor - 1},
		ClusterName: other.Cluster.Name, Bind: other.Listen.Gossip,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()

	log := slog.New(slog.DiscardHandler)
	_, err = Open(t.Context(), c, log)
	if err == nil || !strings.Contains(err.Error(), "runs on "+other.Name+",") || strings.Contains(err.Error(), "\n") {
		t.Fatalf("beside an old node: %v", err)
	}
	if after := filesBelow(t, c.DataDir); !maps.Equal(before, after) {
		t.Errorf("the data directory had %q, and has %q", before, after)
	}

	old.Close()
	n, err := Open(t.Context(), c, log)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if n.dir.Version() != version.Floor || n.trans.Version() != version.Floor {
		t.Errorf("the directory is at version %d, and the transport at %d", n.dir.Version(), n.trans.Version())
	}
}
