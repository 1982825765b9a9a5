package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// Only release 0.3.0 could tear a key: its shards applied the parts of a transaction one by one.
const (
	tornArchive = "torn.tar.zst"
	tornKey     = "torn"
)

var (
	tornNode    = harness.Spec{Name: "kept", Ctrler: true, Groups: []int{1}}
	tornCluster = harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1}
)

// If this fails, a torn key stops a node that replays its log, or nobody is told of the key.
func TestReleasedTornKeyIsNamed(t *testing.T) {
	t.Parallel()
	spec := tornNode
	spec.Bin = currentBinary(t)
	c := clusterWith(t, tornCluster, spec)
	n := c.Nodes[0]
	unpack(t, filepath.Join("testdata/0.3.0", tornArchive), n.Dir)
	serve(t, c, n)
	send(t, n, "SET other x")

	quoted := fmt.Sprintf("%q", tornKey)
	must(t, harness.Await(nodeBound, func(context.Context) error {
		if out, errs, status := n.CLI(nodeBound, "verify"); status != 1 || !strings.Contains(out, "torn: the set "+quoted) {
			return fmt.Errorf("verify: exit status %d\n%s%s", status, out, errs)
		}
		return nil
	}))
	if _, errs, status := n.CLI(nodeBound, "backup", "create", t.TempDir()); status != 0 || !strings.Contains(errs, quoted+" is torn") {
		t.Errorf("backup: exit status %d\n%s", status, errs)
	}
	send(t, n, "DEL "+tornKey)
	must(t, succeeds(n, "verify"))
}

// TestRecordTornKey has release 0.3.0 lose the decision of a RENAME when group 1 has applied only the header of the new key.
// The release then hangs in an SPOP, which stays in its log.
func TestRecordTornKey(t *testing.T) {
	if *recordWith == "" {
		t.Skip("needs -record-with and -record-in")
	}
	specs := []harness.Spec{tornNode, {Name: "lost", Groups: []int{2}}, {Name: "gateway"}}
	for i := range specs {
		specs[i].Bin = *recordWith
		specs[i].Host = recordingHost
		specs[i].Env = []string{twoYearsAgo}
	}
	specs[2].Env = append(specs[2].Env, "SHARDKV_FAILPOINTS=txn.apply.before=kill@2")
	c := clusterWith(t, tornCluster, specs...)
	kept, lost, gateway := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	serveAll(t, c)
	must(t, harness.Await(nodeBound, func(context.Context) error { return bothGroupsServe(t, kept) }))

	// The lower shard is the transaction's home.
	must(t, succeeds(kept, "group", "move", "0", "2", "--wait"))
	must(t, succeeds(kept, "group", "move", fmt.Sprint(locateKey(t, kept, tornKey).Shard), "1", "--wait"))
	source := "source"
	for locateKey(t, kept, source).Shard != 0 {
		source += "x"
	}
	const members = 400
	send(t, kept, eachNumber(members, "SADD "+source+" %d"+strings.Repeat("x", 10_000))...)
	conn := harness.Client{Addr: gateway.Client}
	defer conn.Close()
	reply, _, err := conn.Do("RENAME", source, tornKey)
	t.Logf("RENAME answers %v: %v", reply, err)
	awaitFired(t, "txn.apply.before", gateway)
	must(t, lost.Kill())
	must(t, succeeds(kept, "group", "abandon", "2", "--accept-data-loss"))

	replies := send(t, kept, "SCARD "+tornKey, "SMEMBERS "+tornKey)
	if listed := len(texts(replies[1])); replies[0] != int64(members) || listed > 0 {
		t.Fatalf("the key is not torn: it counts %v members and lists %d", replies[0], listed)
	}
	hanging := harness.Client{Addr: kept.Client}
	defer hanging.Close()
	if reply, _, err := hanging.Do("SPOP", tornKey, "2"); err == nil {
		t.Fatalf("SPOP answers %v", reply)
	}
	must(t, kept.Kill())
	file := filepath.Join(*recordIn, tornArchive)
	if _, err := os.Stat(file); err == nil {
		t.Fatalf("%s exists", file)
	}
	pack(t, file, kept.Dir, func(string) bool { return true })
}
