//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/adminapi"
	"shardkv/internal/backup"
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
	wantBackup(t, dst, 2, "leave out --match", "restore", plain, "--settings-only", "--match", "*")
	repliesTo(t, dst, "SELECT 20", "FLUSHDB")
	wantBackup(t, dst, 0, "database 20 is now a volatile cache of 32MiB", "restore", plain, "--settings-only")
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

func TestRestoredSettingsEvictNoOtherKeys(t *testing.T) {
	t.Parallel()
	n, dir := emptyNode(t, 16, 1), t.TempDir()
	db := setCache(t, n, 0, 1<<20)
	repliesTo(t, n, "SET cached v")
	wantBackup(t, n, 0, "", "create", dir)
	cli(t, n, 0, "cache", "unset", "0")
	db.fill("order", 3000, 2000)
	wantBackup(t, n, 0, "--settings-only adds them", "restore", dir, "--match", "cached")
	for _, flags := range [][]string{{"--settings-only"}, {"--settings-only", "--replace"}, {"--settings", "--replace", "--match", "none"}} {
		wantBackup(t, n, 0, "so it stays no cache", append([]string{"restore", dir}, flags...)...)
		wantPrinted(t, n, "[3001 [maxmemory 0]]", "DBSIZE", "CONFIG GET maxmemory")
	}
}

func TestCachesAreRestoredBeforeTheirKeys(t *testing.T) {
	t.Parallel()
	n, dir := emptyNode(t, 16, 1), t.TempDir()
	setCache(t, n, 0, 64<<20, "--volatile").fill("lasting", 3000, 2000)
	repliesTo(t, n, "SELECT 2", "SET plain v")
	wantBackup(t, n, 0, "", "create", dir)
	for _, flags := range [][]string{{"--settings"}, {"--settings", "--match", "*"}} {
		repliesTo(t, n, "FLUSHALL")
		setCache(t, n, 0, 1<<20)
		setCache(t, n, 2, 1<<20)
		wantBackup(t, n, 0, "database 2 is now no cache", append([]string{"restore", dir}, flags...)...)
		wantPrinted(t, n, "[3000 [maxmemory 67108864]]", "DBSIZE", "CONFIG GET maxmemory")
	}
}

// The saved size has room for the saved keys or for the newer ones, but not for both.
func TestCacheShrinksOnlyIfAllKeysFit(t *testing.T) {
	t.Parallel()
	n, dir := emptyNode(t, 16, 1), t.TempDir()
	setCache(t, n, 0, 1<<20).fill("saved", 400, 2000)
	wantBackup(t, n, 0, "", "create", dir)
	repliesTo(t, n, "FLUSHDB")
	cache := setCache(t, n, 0, 64<<20)
	cache.fill("newer", 400, 2000)
	cache.awaitWithinSize()
	wantBackup(t, n, 0, "so it stays a cache of 64MiB", "restore", dir, "--settings", "--match", "*")
	wantPrinted(t, n, "[800 [maxmemory 67108864]]", "DBSIZE", "CONFIG GET maxmemory")

	repliesTo(t, n, "FLUSHDB", "SET newer v")
	wantBackup(t, n, 0, "is now a cache of 1MiB", "restore", dir, "--settings", "--match", "*")
	wantPrinted(t, n, "[401 [maxmemory 1048576]]", "DBSIZE", "CONFIG GET maxmemory")
}

func TestCachesAreRestoredAcrossReleases(t *testing.T) {
	t.Parallel()
	old := lastRelease(t)
	spec := harness.Three(1)[0]
	spec.Bin = old
	oldNode, newNode, dir := startShape(t, 4, 1, 1, spec).Nodes[0], emptyNode(t, 4, 1), t.TempDir()
	setCache(t, oldNode, 0, 1<<20).fill("cached", 10, 10)
	wantBackup(t, oldNode, 0, "", "create", dir)
	oldNode.Bin = "" // From here on, each node is called by the other release's command line.
	newNode.Bin = old
	for _, n := range []*harness.Node{oldNode, newNode} {
		for _, flags := range [][]string{{"--settings"}, {"--settings", "--match", "*"}} {
			repliesTo(t, n, "FLUSHALL")
			cli(t, n, 0, "cache", "unset", "0")
			wantBackup(t, n, 0, "", append([]string{"restore", dir}, flags...)...)
			wantPrinted(t, n, "[10 [maxmemory 1048576]]", "DBSIZE", "CONFIG GET maxmemory")
		}
	}
	cli(t, newNode, 0, "cache", "unset", "0")
	wantBackup(t, newNode, 0, "so it stays no cache", "restore", dir, "--settings", "--replace", "--match", "none")
}

func TestRestoreBringsBackNoDeletedUser(t *testing.T) {
	t.Parallel()
	src, dir := emptyNode(t, 4, 1), t.TempDir()
	repliesTo(t, src, "ACL SETUSER app on >secret")
	wantBackup(t, src, 0, "", "create", dir)
	for _, first := range [][]string{{"restore", dir, "--settings"}, {"restore", dir}} {
		dst := emptyNode(t, 4, 1)
		repliesTo(t, dst, "ACL SETUSER app on >secret")
		wantBackup(t, dst, 0, "", first...)
		repliesTo(t, dst, "ACL DELUSER app")
		wantBackup(t, dst, 0, `"app" is not restored`, "restore", dir, "--settings", "--match", "*")
		wantPrinted(t, dst, "[[default]]", "ACL USERS")
	}
}

func TestBackupWarnsOfSettingsThatItsNodeLacks(t *testing.T) {
	t.Parallel()
	c := startShape(t, 4, 1, 1, harness.Spec{Name: "data", Groups: []int{1}}, harness.Spec{Name: "ctrler", Ctrler: true})
	n, points := c.Node("data"), t.TempDir()
	repliesTo(t, n, "CONFIG SET notify-keyspace-events Ex")
	nextPoint := followInto(t, n, points)
	nextPoint()
	must(t, c.Node("ctrler").Kill())
	if _, stderr, status := n.CLI(cliBound, "backup", "create", t.TempDir()); status != 0 || stderr != "" {
		t.Errorf("a node that knows the settings: status %d, %s", status, stderr)
	}
	must(t, n.Kill())
	must(t, n.Start())
	repliesTo(t, n, "SET a v")
	wantBackup(t, n, 0, "notify-keyspace-events may be missing", "create", t.TempDir())

	dst := emptyNode(t, 4, 1)
	wantBackup(t, dst, 0, "saved while the ctrler did not answer", "restore", points, "--at", nextPoint(), "--settings")
	wantPrinted(t, dst, "[v [notify-keyspace-events xE]]", "GET a", "CONFIG GET notify-keyspace-events")
}

func TestEvictedHashIsNotRestoredInPart(t *testing.T) {
	t.Parallel()
	const fields = 6000
	source, dir := setCache(t, emptyNode(t, 4, 1), 0, 64<<20), t.TempDir()
	args := []any{"HSETEX", "hash", "EX", 110, "FIELDS", fields}
	for field := range fields {
		args = append(args, field, randomValue(500))
	}
	must(t, source.Do(t.Context(), args...).Err())
	wantBackup(t, source.node, 0, "", "create", dir)
	for size, want := range map[int64]int64{1 << 20: 0, 64 << 20: fields} {
		must(t, source.FlushDB(t.Context()).Err())
		cache := setCache(t, source.node, 0, size)
		wantBackup(t, cache.node, 0, "", "restore", dir)
		cache.awaitWithinSize()
		if length := cache.HLen(t.Context(), "hash"); length.Val() != want {
			t.Errorf("in a cache of %d bytes: %v", size, length)
		}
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
