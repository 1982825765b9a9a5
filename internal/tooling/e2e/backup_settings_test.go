//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/planner/adminapi"
	"shardkv/internal/tooling/harness"
)

func TestSettingsAreRestored(t *testing.T) {
	t.Parallel()
	src := startShape(t, 8, 1, 2, harness.Three(1, 2)[0], harness.Spec{Name: "gateway"}).Node("gateway")
	dst, plain, points := emptyNode(t, 4, 1), t.TempDir(), t.TempDir()
	nextPoint := followInto(t, src, points)
	nextPoint()
	cli(t, src, 0, "cache", "set", "1", "--size", "64MiB")
	cli(t, src, 0, "cache", "set", "20", "--size", "32MiB", "--volatile")
	repliesTo(t, src, "ACL SETUSER app on >hush-hush ~app:\xff* +@read", "ACL SETUSER gone on >x", "CONFIG SET notify-keyspace-events Ex",
		"SET a v", "SELECT 1", "SET a v", "SELECT 20", "SET a v", "SET b v EX 9000")
	nextPoint()
	at := nextPoint()
	wantBackup(t, src, 0, "keys: 2,", "create", plain, "--skip-caches")
	wantSettings := func(n *harness.Node) {
		t.Helper()
		wantSameReplies(t, src, n, "ACL LIST", "CONFIG GET notify-keyspace-events", "AUTH app hush-hush")
		var caches []adminapi.Cache
		must(t, n.Get(t.Context(), adminapi.PathCaches, &caches))
		if len(caches) != 2 || caches[0].Size != 64<<20 || caches[0].Volatile || caches[1].DB != 20 || !caches[1].Volatile {
			t.Errorf("the caches are %+v", caches)
		}
	}
	manifests, _ := filesOfPoints(t, plain+"/manifest.json")
	var saved struct{ Settings backup.Settings }
	must(t, json.Unmarshal(manifests[0], &saved))
	if users := fmt.Sprintf("%s", saved.Settings.Users); strings.Contains(users, "hush") || !strings.Contains(users, " #") {
		t.Errorf("the saved users are %q", users)
	}

	wantBackup(t, dst, 0, "stored users: 2, caches: 2, notify-keyspace-events", "restore", plain)
	wantPrinted(t, dst, "[[default] OK [v <nil>]]", "ACL USERS", "SELECT 20", "MGET a b")
	wantBackup(t, dst, 2, "cannot be combined", "restore", plain, "--settings", "--match", "*", "--dry-run")
	wantBackup(t, dst, 0, "database 20 has keys", "restore", plain, "--settings", "--match", "none")
	wantBackup(t, dst, 0, "--skip-caches", "restore", plain, "--settings", "--match", "none", "--replace")
	wantSettings(dst)

	other := emptyNode(t, 4, 1)
	wantBackup(t, other, 0, "keys: 4,", "restore", points, "--at", at, "--settings")
	wantSettings(other)
	repliesTo(t, other, "ACL DELUSER gone")
	wantBackup(t, other, 0, "restored before", "restore", points, "--at", at, "--settings", "--match", "*")
	wantPrinted(t, other, "[[app default]]", "ACL USERS")

	repliesTo(t, src, "ACL DELUSER gone", "ACL SETUSER app resetpass >new")
	for _, flags := range [][]string{nil, {"--match", "*"}, {"--settings"}, {"--settings", "--match", "*", "--replace"}} {
		repliesTo(t, src, "FLUSHALL")
		wantBackup(t, src, 0, "restored", append([]string{"restore", points, "--at", at}, flags...)...)
		wantPrinted(t, src, "[[app default] OK]", "ACL USERS", "AUTH app new")
	}
}

func TestSkippedCachesAreNoMassDeletion(t *testing.T) {
	t.Parallel()
	n, dir := emptyNode(t, 4, 1, 2), t.TempDir()
	cli(t, n, 0, "cache", "set", "1", "--size", "64MiB")
	repliesTo(t, n, "MSET a 1 b 2", "SELECT 1", "MSET a 1 b 2 c 3")
	follower := runFollower(t, n.HTTP, dir, "1h")
	awaitListed(t, n, dir, 5, 5)
	stopFollower(t, follower)
	runFollowerOf(t, thisRelease, n.HTTP, dir, "--skip-caches")
	awaitListed(t, n, dir, 5, 2)
	repliesTo(t, n, "DEL a")
	awaitListed(t, n, dir, 5, 1)
	if out := wantBackup(t, n, 0, "--skip-caches begins", "list", dir); strings.Count(out, "fewer keys") != 1 {
		t.Errorf("want one mass deletion in:\n%s", out)
	}
}
