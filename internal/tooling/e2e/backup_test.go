//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/harness"
)

// startShape starts a cluster and waits until all its groups have joined.
func startShape(t testing.TB, shards, replicas, groups int, specs ...harness.Spec) *harness.Cluster {
	c := newCluster(t, harness.Settings{Shards: shards, CtrlerReplicas: replicas, GroupReplicas: replicas}, specs...)
	must(t, c.Start())
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		s, err := c.Nodes[0].Status(ctx)
		for i := range groups {
			if i >= len(s.Groups) || !s.Groups[i].InConfig {
				return fmt.Errorf("not all groups have joined (%v)", err)
			}
		}
		return nil
	}))
	must(t, c.AwaitServing(leaderBound))
	return c
}

func emptyNode(t testing.TB, shards int, groups ...int) *harness.Node {
	return startShape(t, shards, 1, len(groups), harness.Three(groups...)[0]).Nodes[0]
}

// wantBackup runs a backup command, checks its exit status and output, and returns standard output.
func wantBackup(t testing.TB, n *harness.Node, status int, text string, args ...string) string {
	t.Helper()
	out, errs, got := n.CLI(2*time.Minute, append([]string{"backup"}, args...)...)
	if got != status || !strings.Contains(out+errs, text) {
		t.Fatalf("backup %v: exit status %d, want %d and %q\n%s%s", args, got, status, text, out, errs)
	}
	return out
}

// repliesTo runs commands on one connection. Each space ends an argument.
func repliesTo(t testing.TB, n *harness.Node, lines ...string) (replies []any) {
	t.Helper()
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	for _, line := range lines {
		reply, _, err := conn.Retry(refusedBound, strings.Split(line, " ")...)
		if err != nil {
			t.Fatalf("%.60s: %v", line, err)
		}
		replies = append(replies, reply)
	}
	return replies
}

func wantSameReplies(t *testing.T, src, dst *harness.Node, lines ...string) {
	t.Helper()
	want := repliesTo(t, src, lines...)
	for i, got := range repliesTo(t, dst, lines...) {
		if !reflect.DeepEqual(got, want[i]) {
			t.Fatalf("%s: restored %.200s, want %.200s", lines[i], fmt.Sprint(got), fmt.Sprint(want[i]))
		}
	}
}

// writeAllTypes fills every database, and returns the commands that read it all.
func writeAllTypes(t *testing.T, n *harness.Node) (reads []string) {
	for db := range 16 {
		sel := fmt.Sprint("SELECT ", db)
		repliesTo(t, n, sel, fmt.Sprintf("SET  \xff%d EX 9000", db), "HSET h b 1 a 2", "EXPIRE h 8000", "RPUSH l b a b", "SADD s b a",
			"ZADD z 0.1 a -inf b", "XADD x * a b", "XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >")
		reads = append(reads, sel, "GET ", "PEXPIRETIME ", "HGETALL h", "PEXPIRETIME h", "LRANGE l 0 -1", "PEXPIRETIME l", "SMEMBERS s",
			"ZRANGE z 0 -1 WITHSCORES", "XINFO STREAM x FULL")
	}
	return append(reads, "DBSIZE")
}

// ringSize is the number of keys of a writer in TestBackupIsConsistentCut.
const ringSize = 8

func ringKey(writer, i int) string { return fmt.Sprintf("ring:%d:%d", writer, i%ringSize) }

// writeRing writes rising numbers to its keys in turn, so a cut has consecutive ones.
// An odd writer sets all its keys in one transaction, so a cut has equal ones.
func writeRing(ctx context.Context, n *harness.Node, writer, from, to int) error {
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	for i := from; i != to && ctx.Err() == nil; i++ {
		cmd := []string{"MSET"}
		for k := range 1 + writer%2*(ringSize-1) {
			cmd = append(cmd, ringKey(writer, i+k), strconv.Itoa(i))
		}
		if _, _, err := conn.Retry(refusedBound, cmd...); err != nil {
			return err
		}
	}
	return nil
}

func readRing(t *testing.T, n *harness.Node, writer int) (lowest, highest int) {
	for i := range ringSize {
		v, err := strconv.Atoi(fmt.Sprint(repliesTo(t, n, "GET "+ringKey(writer, i))[0]))
		must(t, err)
		if highest = max(highest, v); i == 0 || v < lowest {
			lowest = v
		}
	}
	return lowest, highest
}

func TestBackupIsConsistentCut(t *testing.T) {
	t.Parallel()
	const writers = 6
	src, dst := startShape(t, 16, 3, 3, harness.Three(1, 2, 3)...), emptyNode(t, 5, 1, 2)
	reads := writeAllTypes(t, src.Nodes[0])
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var load errgroup.Group
	for w := range writers {
		must(t, writeRing(ctx, src.Nodes[0], w, 0, ringSize))
		load.Go(func() error { return writeRing(ctx, src.Nodes[w%3], w, ringSize, -1) })
	}
	load.Go(func() error {
		for i := 0; ctx.Err() == nil; i++ {
			if _, errs, status := src.Nodes[0].CLI(time.Minute, "group", []string{"leave", "join"}[i%2], "3", "--wait"); status != 0 {
				return fmt.Errorf("move: %s", errs)
			}
		}
		return nil
	})
	acknowledged := map[string]int{}
	for i := range rounds(8, 100) {
		dir := t.TempDir()
		_, acknowledged[dir] = readRing(t, src.Nodes[0], 0)
		wantBackup(t, src.Nodes[i%3], 0, fmt.Sprintf("keys: %d,", 16*6+writers*ringSize), "create", dir)
	}
	stop()
	must(t, load.Wait())
	for dir, before := range acknowledged {
		wantBackup(t, dst, 0, "restored", "restore", dir)
		wantSameReplies(t, src.Nodes[0], dst, reads...)
		for w := range writers {
			if lo, hi := readRing(t, dst, w); hi-lo != (1-w%2)*(ringSize-1) || w == 0 && hi < before {
				t.Fatalf("writer %d has %d to %d in the backup; writer 0 was at %d before", w, lo, hi, before)
			}
		}
		wantBackup(t, dst, 1, "not empty", "restore", dir)
		repliesTo(t, dst, "FLUSHALL")
	}
}

func TestBackupWithGroupDown(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const shards, keys = 8, 50
	src := startShape(t, shards, 1, 2, harness.Three(1)[0], harness.Spec{Name: "b", Groups: []int{2}})
	a, dst, dir := src.Nodes[0], emptyNode(t, 3, 1), t.TempDir()
	for i := range keys {
		repliesTo(t, a, fmt.Sprintf("SET %d v", i))
	}
	must(t, src.Nodes[1].Kill())
	wantBackup(t, a, 1, "group 2", "create", dir)
	wantBackup(t, a, 0, "is partial", "create", dir, "--partial")
	var summary struct {
		Missing []shard.ID `json:"missing_shards"`
	}
	must(t, json.Unmarshal([]byte(wantBackup(t, src.Nodes[1], 0, "is partial", "verify", dir, "-o", "json")), &summary))
	missing := map[shard.ID]bool{}
	for _, s := range summary.Missing {
		missing[s] = true
	}
	wantBackup(t, dst, 0, "is partial", "restore", dir)
	for i := range keys {
		got := repliesTo(t, dst, fmt.Sprint("GET ", i))[0]
		if len(missing) != shards/2 || (got == nil) != missing[shard.Of(fmt.Append(nil, i), shards)] {
			t.Fatalf("key %d is %v, and shards %v are missing", i, got, summary.Missing)
		}
	}
}
