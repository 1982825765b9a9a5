//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/harness"
)

// followInto runs backup follow. The function that it returns waits for a point that is
// taken after the call, and returns its time.
func followInto(t *testing.T, n *harness.Node, dir string) (nextPoint func() string) {
	follow, err := harness.Run(filepath.Join(t.TempDir(), "log"), nil, "--addr", n.HTTP, "backup", "follow", dir, "--every", "1s")
	must(t, err)
	t.Cleanup(func() { follow.End(syscall.SIGTERM) })
	return func() string {
		var points []struct{ Time time.Time }
		since := time.Now()
		must(t, harness.Await(time.Minute, func(context.Context) error {
			out, errs, _ := n.CLI(time.Minute, "backup", "list", dir, "-o", "json")
			if json.Unmarshal([]byte(out), &points) != nil || len(points) == 0 || !points[len(points)-1].Time.After(since) {
				return errors.New("no new point: " + errs)
			}
			return nil
		}))
		return points[len(points)-1].Time.Format(time.RFC3339Nano)
	}
}

// wantPrinted compares the replies to some commands, as fmt prints them.
func wantPrinted(t *testing.T, n *harness.Node, want string, lines ...string) {
	t.Helper()
	if got := fmt.Sprint(repliesTo(t, n, lines...)); got != want {
		t.Fatalf("%.200s:\ngot  %.2000s\nwant %.2000s", fmt.Sprint(lines), got, want)
	}
}

// TestUndoRunbook runs the commands of docs/undo.md.
func TestUndoRunbook(t *testing.T) {
	t.Parallel()
	n, dir := emptyNode(t, 8, 1, 2), t.TempDir()
	nextPoint := followInto(t, n, dir)
	reads := append([]string{"MGET user:1 user:2 gone", "FCALL one 0"}, writeAllTypes(t, n)...)
	repliesTo(t, n, "MSET user:1 old user:2 bob gone soon", "FUNCTION LOAD #!lua\tname=lib\nredis.register_function('one',function()return(1)end)")
	nextPoint()
	repliesTo(t, n, "SET user:1 ann", "DEL gone", "SET session:1 s PXAT 4000000000000")
	before, good := fmt.Sprint(repliesTo(t, n, reads...)), nextPoint()
	repliesTo(t, n, "FLUSHALL", "MSET user:1 wrong new key")
	nextPoint()
	section := func(heading, want string) {
		t.Helper()
		out := runPage(t, n, "undo.md", heading, "/backups/points", dir, "2026-03-01T14:03:00.250Z", good)
		if !strings.Contains(out, want) {
			t.Fatalf("%s: want %q in\n%s", heading, want, out)
		}
	}
	printedTime := strings.TrimSuffix(good, "Z")

	section("Find the last good point", printedTime)
	section("Find the last good point", "changed  string")
	wantBackup(t, n, 1, "--at", "restore", dir)
	wantBackup(t, n, 1, "--match '*'", "restore", dir, "--at", good)
	section("Bring back deleted keys", "matched: 99, restored: 98 (replaced: 0), kept: 1,")
	wantPrinted(t, n, "[[wrong bob key]]", "MGET user:1 user:2 new")
	section("Put back overwritten keys", `would be replaced: "user:1"`)
	wantPrinted(t, n, before, reads...)
	repliesTo(t, n, "DEL session:1")
	section("Bring back expired keys", "restored: 1 ")
	repliesTo(t, n, "FUNCTION FLUSH")
	section("Bring back functions", `created: ["lib"]`)
	wantPrinted(t, n, "[1]", "FCALL one 0")
	wantPrinted(t, n, "[4000003600000 OK]", "PEXPIRETIME session:1", "FLUSHALL")
	wantBackup(t, n, 1, "FUNCTION FLUSH", "restore", dir, "--at", good)
	section("Roll back the whole cluster", printedTime)
	wantPrinted(t, n, before, reads...)
}

func TestRestoreOfPointResumes(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	src, dst, dir := emptyNode(t, 4, 1), emptyNode(t, 7, 1, 2), t.TempDir()
	reads := []string{"DBSIZE", "LRANGE short 0 -1"}
	for i := range 45 {
		repliesTo(t, src, fmt.Sprint("RPUSH long ", i, strings.Repeat("x", 300_000)), fmt.Sprintf("SET %d old", i), fmt.Sprint("RPUSH short ", i))
		reads = append(reads, fmt.Sprint("LINDEX long ", i), fmt.Sprint("GET ", i))
	}
	nextPoint := followInto(t, src, dir)
	first := nextPoint()
	repliesTo(t, src, "LTRIM short 5 7", "DEL 1 2", "SET 3 new")
	second := nextPoint()

	if out, err := disturbBackup(t, dst, backup.PathLoad, func(kill func()) { kill() }, "restore", dir, "--at", second); err == nil {
		t.Fatalf("the restore was not killed: %s", out)
	}
	wantBackup(t, dst, 1, "go on with --at "+strings.TrimSuffix(second, "Z"), "restore", dir, "--at", first)
	wantBackup(t, dst, 0, "keys: 45,", "restore", dir, "--at", second)
	wantSameReplies(t, src, dst, reads...)
}
