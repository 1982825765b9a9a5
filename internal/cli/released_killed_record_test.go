package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
	"shardkv/node/api"
)

// recordingHost is a loopback address that no test listens on, so that the recorded peers refuse every call.
const recordingHost = "127.83.75.86"

// recordKilled keeps the directories of a cluster that is killed during a move and transactions.
func recordKilled(t *testing.T) {
	dir := filepath.Join(*recordIn, killedFolder)
	must(t, os.Mkdir(dir, 0o755))
	c := killedCluster(t, *recordWith, recordingHost)
	for _, n := range c.Nodes {
		n.Env = []string{twoYearsAgo, "SHARDKV_FAILPOINTS=@" + failpointFile(n)}
	}
	serveAll(t, c)
	a := c.Nodes[0]
	awaitEveryGroupServes(t, a)
	open := inFlight{Version: clusterVersion(t, a)}

	installSnapshots(t, c)
	if open.Version >= version.V6 {
		fillCaches(t, a)
	}
	writeEveryType(t, a, open.Version)
	send(t, a, eachNumber(24, "SET "+movingTag+"%d "+patterned(100_000))...) // These are five chunks.
	if open.Version == version.V2 || open.Version == version.V3 {
		must(t, succeeds(a, "backup", "create", filepath.Join(dir, "backup"))) // Later releases have restore points.
		recordContents(t, a, dir, backupContents)
	}

	// A stop flushes the tables, which verify then compares with what the other nodes get from their logs.
	stop(t, a)
	serveAll(t, c)
	send(t, a, "SET text:39 logged", "DEL text:38")

	if open.Version == version.V1 { // It has no transactions, and does not serve a shard that moves.
		recordContents(t, a, dir, killedContents)
		open.Move = holdMove(t, c)
	} else {
		open.Transactions = planTransactions(t, a, open.Version)
		open.Move = holdMove(t, c)
		// The journal of the move gets changes on both sides of its cursor.
		send(t, a, append(eachNumber(24, "APPEND "+movingTag+"%d end"), "DEL "+movingTag+"0 "+movingTag+"9", "RPUSH "+movingTag+"list new")...)
		recordSettings(t, a, dir)
		recordOutcome(t, a, dir, open.Transactions)
		holdTransactions(t, c, open.Transactions)
	}
	for _, n := range c.Nodes {
		must(t, n.Signal(syscall.SIGKILL))
	}
	must(t, c.Close())

	pack(t, filepath.Join(dir, killedArchive), c.Root, func(name string) bool {
		return strings.Contains(name, "/") // The logs and the configuration files lie beside the directories.
	})
	text, err := json.MarshalIndent(open, "", " ")
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, inFlightFile), append(text, '\n'), 0o644))
	openKilled(t, *recordIn) // It fails if the move or the transactions have ended after all, as after an election.
}

// awaitEveryGroupServes waits for the groups that join one after the other.
func awaitEveryGroupServes(t *testing.T, n *harness.Node) {
	must(t, harness.Await(nodeBound, func(ctx context.Context) error {
		status, err := n.Status(ctx)
		if len(status.Groups) < 3 || slices.ContainsFunc(status.Groups, func(g api.Group) bool { return g.States.Serving == 0 }) {
			return fmt.Errorf("the groups are %+v: %v", status.Groups, err)
		}
		return n.Serving(ctx)
	}))
}

// installSnapshots has each replica of group 1 begin with a snapshot, so that no log keeps the writes which caused that.
func installSnapshots(t *testing.T, c *harness.Cluster) {
	send(t, c.Nodes[0], eachNumber(20, "SET installed:%d v")...)
	outgrowLog(t, c.Nodes[0], keyInGroup(t, c.Nodes[0], "filler", 1))
	for _, n := range c.Nodes {
		stop(t, n)
		must(t, n.Wipe())
		serveAll(t, c)
		if received, err := n.Metric(t.Context(), `shardkv_raft_snapshot_received_bytes_total{group="1"}`); received == 0 {
			t.Fatalf("%s has installed no snapshot: %v", n.Name, err)
		}
	}
}

// keyInGroup returns a key of the group that is not in the shard which moves.
func keyInGroup(t *testing.T, n *harness.Node, prefix string, gid uint32) string {
	moving := locateKey(t, n, movingTag).Shard
	for _, key := range eachNumber(1000, prefix+":%d") {
		if at := locateKey(t, n, key); at.GID == gid && at.Shard != moving {
			return key
		}
	}
	t.Fatalf("group %d has no shard", gid)
	return ""
}

func failpointFile(n *harness.Node) string { return n.File + ".failpoints" }

// arm makes the goroutine of a node that passes a failpoint wait there until the node is killed.
func arm(t *testing.T, n *harness.Node, point string, passage int) {
	must(t, os.WriteFile(failpointFile(n), fmt.Appendf(nil, "%s=delay:1h@%d", point, passage), 0o644))
}

// awaitFired waits until one of the nodes has a goroutine at the failpoint.
func awaitFired(t *testing.T, point string, nodes ...*harness.Node) {
	must(t, harness.Await(nodeBound, func(context.Context) error {
		if !slices.ContainsFunc(nodes, func(n *harness.Node) bool { return strings.Contains(n.LogTail(1000), "failpoint: fired "+point) }) {
			return fmt.Errorf("%s has not fired", point)
		}
		return nil
	}))
}

// holdMove moves a shard, and stops its recipient after two chunks.
func holdMove(t *testing.T, c *harness.Cluster) openMove {
	const point = "driver.chunk.after"
	a := c.Nodes[0]
	at := locateKey(t, a, movingTag)
	move := openMove{Shard: at.Shard, From: at.GID, To: at.GID%3 + 1}
	for _, n := range c.Nodes {
		arm(t, n, point, 2)
	}
	must(t, succeeds(a, "group", "move", fmt.Sprint(move.Shard), fmt.Sprint(move.To)))
	awaitFired(t, point, c.Nodes...)
	must(t, harness.Await(nodeBound, func(ctx context.Context) error {
		status, err := a.Status(ctx)
		if m := status.Migrations; len(m) != 1 || m[0].Shard != move.Shard || m[0].State != "pulling" || m[0].Bytes == 0 {
			return fmt.Errorf("the moves are %+v: %v", m, err)
		}
		return nil
	}))
	return move
}

// planTransactions writes the keys of one transaction for each node. The small ones also have a key in the shard that moves.
func planTransactions(t *testing.T, n *harness.Node, v version.Cluster) []openTransaction {
	large := openTransaction{Bytes: 300_000, Committed: true} // It is too large to be logged as commands.
	if v >= version.V3 {
		large.Bytes = 1_200_000 // It is prepared in parts.
	}
	planned := []openTransaction{large, {Bytes: 10, Committed: true}, {Bytes: 10}}
	for i := range planned {
		o := &planned[i]
		name := fmt.Sprint("transaction", i)
		for gid := range uint32(3) {
			o.Keys = append(o.Keys, keyInGroup(t, n, name, gid+1))
		}
		if i > 0 {
			o.Keys = append(o.Keys, movingTag+name)
		}
		for _, key := range o.Keys {
			send(t, n, "SET "+key+" "+beforeTransaction)
		}
	}
	return planned
}

// recordOutcome records the contents as they must be once the transactions have ended.
func recordOutcome(t *testing.T, n *harness.Node, dir string, planned []openTransaction) {
	recordContents(t, n, dir, killedContents)
	file := filepath.Join(dir, contentsFile(killedContents))
	data, err := os.ReadFile(file)
	must(t, err)
	text := string(data)
	for _, o := range planned {
		for _, key := range o.Keys {
			text = strings.Replace(text, contentLine(0, key, "string", -1, beforeTransaction), contentLine(0, key, "string", -1, o.outcome()), 1)
		}
	}
	must(t, os.WriteFile(file, []byte(text), 0o644))
}

func (o openTransaction) failpoint() string {
	if o.Committed {
		return "txn.apply.before"
	}
	return "txn.commit.before"
}

// holdTransactions stops each node's transaction before its Commit or before an Apply.
// The leaders recover a transaction after two seconds, so the caller must kill the nodes at once.
func holdTransactions(t *testing.T, c *harness.Cluster, planned []openTransaction) {
	var clients sync.WaitGroup
	t.Cleanup(func() {
		c.Close()
		clients.Wait()
	})
	for i, o := range planned {
		arm(t, c.Nodes[i], o.failpoint(), 1)
	}
	before := metricTotal(t, c, recoveredRecords)
	for i, o := range planned {
		n := c.Nodes[i]
		commands := [][]string{{"MULTI"}}
		for _, key := range o.Keys {
			commands = append(commands, []string{"APPEND", key, patterned(o.Bytes)})
		}
		clients.Go(func() {
			conn := harness.Client{Addr: n.Client, Timeout: time.Minute}
			defer conn.Close()
			conn.Pipeline(append(commands, []string{"EXEC"})...)
		})
		awaitFired(t, o.failpoint(), n)
	}
	if metricTotal(t, c, recoveredRecords) > before {
		t.Fatal("a transaction was recovered before the last one had prepared: record again on an idle machine")
	}
}
