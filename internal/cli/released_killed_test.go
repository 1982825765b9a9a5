package cli

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
	"shardkv/node/api"
)

// The files of a cluster whose nodes were all killed.
const (
	killedFolder   = "killed"
	killedArchive  = "nodes.tar.zst"
	inFlightFile   = "in-flight.json"
	killedContents = 1 // It has all that was acknowledged, and the transactions that were committed.
	backupContents = 0
)

// inFlight is the work that a cluster had begun when it was killed.
type inFlight struct {
	Version      version.Cluster
	Move         openMove
	Transactions []openTransaction
}

// openMove is a shard of which the recipient had some chunks, but not all.
type openMove struct {
	Shard    int
	From, To uint32
}

// openTransaction appends so many bytes to keys in every group. Its participants had prepared, and not all had learned the outcome.
type openTransaction struct {
	Keys      []string
	Bytes     int
	Committed bool
}

// beforeTransaction is the value of each key before its transaction.
const beforeTransaction = "before,"

// outcome is the value that each of its keys must have.
func (o openTransaction) outcome() string {
	if o.Committed {
		return beforeTransaction + patterned(o.Bytes)
	}
	return beforeTransaction
}

// killedCluster prepares three nodes that all have the ctrler and three groups.
func killedCluster(t *testing.T, bin, host string) *harness.Cluster {
	specs := harness.Three(1, 2, 3)
	for i := range specs {
		specs[i].Bin = bin
		specs[i].Host = host
	}
	return clusterWith(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
}

// If this fails, a cluster that is upgraded after a crash loses data, tears a transaction or does not start.
func TestKilledClusterOpens(t *testing.T) { eachRelease(t, version.V1, openKilled) }

func openKilled(t *testing.T, released string) {
	released = filepath.Join(released, killedFolder)
	open := readJSON[inFlight](t, filepath.Join(released, inFlightFile))
	c := killedCluster(t, currentBinary(t), "")
	a := c.Nodes[0]
	unpack(t, filepath.Join(released, killedArchive), c.Root)
	replicas := replicaFiles(t, c)
	serveAll(t, c)
	for _, n := range c.Nodes {
		if v := clusterVersion(t, n); v != max(open.Version, version.Floor) {
			t.Errorf("%s is at cluster version %d", n.Name, v)
		}
	}
	wantTransactionsWhole(t, c, open)
	wantMoved(t, c, open.Move)
	awaitExpiry(t, a)
	wantContents(t, a, released, killedContents)
	wantUsers(t, a, released)
	wantCaches(t, a, released)
	must(t, succeeds(a, "verify"))

	// The second start reads what this release has added to the old files: from tables at one node, and from the logs at the others.
	wantWritable(t, c.Nodes[1], open.Version)
	written := contents(t, a)
	stop(t, a)
	must(t, c.Close())
	serveAll(t, c)
	wantLines(t, "the restarted cluster", contents(t, c.Nodes[2]), written)
	must(t, succeeds(a, "verify"))
	if !maps.Equal(replicas, replicaFiles(t, c)) {
		t.Error("a replica was rebuilt, which hides that its files were misread")
	}
}

// serveAll starts the nodes that do not run, and waits until the cluster has no problem.
func serveAll(t *testing.T, c *harness.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		if !n.Running() {
			must(t, n.Start())
		}
	}
	must(t, c.AwaitServing(nodeBound))
	must(t, harness.Await(nodeBound, func(ctx context.Context) error {
		for _, n := range c.Nodes {
			if status, err := n.Status(ctx); err != nil || len(status.Problems) > 0 {
				return fmt.Errorf("%s has the problems %q: %v", n.Name, status.Problems, err)
			}
		}
		return nil
	}))
}

// replicaFiles returns the identity of each replica, which is new after a rebuild.
func replicaFiles(t *testing.T, c *harness.Cluster) map[string]string {
	files := map[string]string{}
	for _, n := range c.Nodes {
		for _, replica := range []string{"ctrler", "groups/1", "groups/2", "groups/3"} {
			file := filepath.Join(n.Dir, replica, "replica.json")
			data, err := os.ReadFile(file)
			must(t, err)
			files[file] = string(data)
		}
	}
	return files
}

const recoveredRecords = "shardkv_transaction_recovered_records_total"

// wantTransactionsWhole also checks that the transactions were open, and that the present code has finished them.
func wantTransactionsWhole(t *testing.T, c *harness.Cluster, open inFlight) {
	if open.Version > version.V1 && len(open.Transactions) < 2 {
		t.Fatal("the recording lacks open transactions")
	}
	for _, o := range open.Transactions {
		for i, value := range send(t, c.Nodes[0], "MGET "+strings.Join(o.Keys, " "))[0].([]any) {
			if value != o.outcome() {
				t.Errorf("%s is %s, want %s", o.Keys[i], abridged(value), abridged(o.outcome()))
			}
		}
	}
	awaitTotal(t, c, recoveredRecords, len(open.Transactions))
}

// wantMoved also checks that the move was open, and that the present code has pulled the rest.
func wantMoved(t *testing.T, c *harness.Cluster, move openMove) {
	if at := locateKey(t, c.Nodes[0], movingTag); at.Shard != move.Shard || at.GID != move.To {
		t.Errorf("the moved shard is %+v, want %+v", at, move)
	}
	awaitTotal(t, c, "shardkv_shard_pull_bytes_total", 1)
}

// movingTag begins the keys that fill the shard which moves.
const movingTag = "{moving}"

func locateKey(t *testing.T, n *harness.Node, key string) (at api.Location) {
	must(t, n.Get(t.Context(), "/v1/locate?key="+key, &at))
	return at
}

// metricTotal returns the sum of a metric at all nodes.
func metricTotal(t *testing.T, c *harness.Cluster, metric string) (sum int) {
	for _, n := range c.Nodes {
		value, err := n.Metric(t.Context(), metric)
		must(t, err)
		sum += int(value)
	}
	return sum
}

func awaitTotal(t *testing.T, c *harness.Cluster, metric string, least int) {
	t.Helper()
	must(t, harness.Await(nodeBound, func(context.Context) error {
		if sum := metricTotal(t, c, metric); sum < least {
			return fmt.Errorf("%s is %d, want at least %d", metric, sum, least)
		}
		return nil
	}))
}
