//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// library returns the code of a library whose one function has its name and returns a number.
func library(name string, number, padding int) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() return %d end) --%s", name, number, strings.Repeat("x", padding))
}

func loadLibrary(t *testing.T, n *harness.Node, code string) {
	t.Helper()
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	_, _, err := conn.Retry(refusedBound, "FUNCTION", "LOAD", "REPLACE", code)
	must(t, err)
}

func wantCall(t *testing.T, n *harness.Node, name string, want int) {
	t.Helper()
	if got := fmt.Sprint(repliesTo(t, n, "FCALL "+name+" 0")[0]); got != fmt.Sprint(want) {
		t.Fatalf("%s on %s returns %s, want %d", name, n.Name, got, want)
	}
}

func TestFunctionsOutliveFlushMoveRestartAndRestore(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, dst := startShape(t, 8, 3, 2, harness.Three(1, 2)...), emptyNode(t, 5, 1)
	const last = 8
	for i := range last + 1 {
		loadLibrary(t, c.Nodes[i%3], library("f", i, 0))
		wantCall(t, c.Nodes[(i+1)%3], "f", i)
	}
	loadLibrary(t, c.Nodes[0], library("large", 1, 400_000)) // takes a record of its own
	repliesTo(t, c.Nodes[0], "SET k v", "FLUSHALL")
	for _, args := range []string{"group leave 1 --wait", "group join 1 --wait", "group leave 2 --wait", "verify"} {
		if _, errs, status := c.Nodes[0].CLI(refusedBound, strings.Fields(args)...); status != 0 {
			t.Fatalf("%s: %s", args, errs)
		}
	}
	for _, n := range c.Nodes {
		must(t, n.Kill())
	}
	must(t, c.Start())
	must(t, c.AwaitServing(leaderBound))
	wantCall(t, c.Nodes[2], "f", last)

	dir := t.TempDir()
	wantBackup(t, c.Nodes[0], 0, `"keys":0`, "create", dir, "-o", "json")
	loadLibrary(t, dst, library("own", 1, 0))
	wantBackup(t, dst, 1, "run FUNCTION FLUSH", "restore", dir)
	wantCall(t, dst, "own", 1)
	repliesTo(t, dst, "FUNCTION FLUSH")
	wantBackup(t, dst, 0, "", "restore", dir)
	wantSameReplies(t, c.Nodes[1], dst, "FUNCTION LIST WITHCODE", "FCALL f 0", "FCALL large 0", "DBSIZE")
}
