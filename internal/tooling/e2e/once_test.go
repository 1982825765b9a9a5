//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

func TestOnceRecordsLast(t *testing.T) {
	t.Parallel()
	n := emptyNode(t, 16, 1, 2)
	wantReplies := func(n *harness.Node, want string, lines ...string) {
		t.Helper()
		if got := fmt.Sprint(repliesTo(t, n, lines...)); got != want {
			t.Fatalf("%q: %s, want %s", lines, got, want)
		}
	}
	wantReplies(n, "[0]", "ONCE a 0 EXISTS k")

	requests := []string{"ONCE a 0 INCR k", "ONCE b 0 EVAL return(redis.call('incr',KEYS[1])) 1 k", "ONCE c 0 APPEND other y"}
	wantReplies(n, "[1 2 1]", requests...)
	if out := cli(t, n, 0, "space"); !strings.Contains(out, "beside the keys, in 3 records.") {
		t.Errorf("space prints\n%s", out)
	}

	// The records survive a crash, and move with their shards.
	must(t, n.Kill())
	must(t, n.Start())
	awaitCheck(t, n)
	for _, gid := range []string{"1", "2"} {
		cli(t, n, 0, "group", "leave", gid, "--wait")
		wantReplies(n, "[1 2 1]", requests...)
		cli(t, n, 0, "group", "join", gid, "--wait")
	}
	wantReplies(n, "[2 2]", "GET k", "DBSIZE")
	replicasEqual(t, n)

	dir := filepath.Join(t.TempDir(), "backup")
	wantBackup(t, n, 0, "", "create", dir)
	restored := emptyNode(t, 16, 1)
	wantBackup(t, restored, 0, "", "restore", dir)
	wantReplies(restored, "[3 4 2]", requests...)
}

// The node that has the write dies while the group is frozen, so its copy still arrives.
func TestCommandLineRepeatsAWrite(t *testing.T) {
	t.Parallel()
	c := startShape(t, 16, 1, 1, harness.Three(1)[0], harness.Spec{Name: "gateway"})
	storage, gateway := c.Nodes[0], c.Nodes[1]
	cli(t, gateway, 0, "append", "k", "a")
	info := dial(t, gateway)
	awaitClients := func(want string) {
		must(t, harness.Await(leaderBound, func(ctx context.Context) error {
			if !strings.Contains(info.Info(ctx, "clients").Val(), "connected_clients:"+want) {
				return errors.New("the gateway has not got " + want + " clients")
			}
			return nil
		}))
	}
	awaitClients("1")

	must(t, storage.Pause())
	outcome := make(chan string)
	go func() { outcome <- fmt.Sprintln(gateway.CLI(time.Minute, "append", "k", "b")) }()
	awaitClients("2")
	must(t, gateway.Kill())
	must(t, storage.Resume())
	if got := strings.Fields(<-outcome); fmt.Sprint(got) != "[2 0]" {
		t.Errorf("output and exit status: %q", got)
	}
	if got := cli(t, storage, 0, "get", "k"); got != "ab\n" {
		t.Errorf("the value is %q", got)
	}
}
