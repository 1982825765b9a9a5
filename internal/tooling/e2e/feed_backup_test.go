//go:build e2e

package e2e

import (
	"path/filepath"
	"reflect"
	"testing"

	"shardkv/internal/tooling/feedtest"
)

func TestRestoreBringsBackFeeds(t *testing.T) {
	t.Parallel()
	src, dst := emptyNode(t, 8, 1, 2), emptyNode(t, 4, 1)
	dir := filepath.Join(t.TempDir(), "backup")
	wantFeed(t, src, 0, "records", "create changes --match user:* --keep 7d --size 5MiB")
	wantFeed(t, src, 0, "records", "create ended --match a* --match b* --events expired --db 1 --stream-db 2")
	setUsers(t, src, 0, 100, "x")
	wantCopyOf(t, startMirror(t, src), 100)
	wantBackup(t, src, 0, "", "create", dir)

	wantFeed(t, dst, 0, "records", "create ended --match other")
	wantBackup(t, dst, 1, "`shardkv feed drop`", "restore", dir, "--settings")
	wantFeed(t, dst, 0, "dropped", "drop ended")
	repliesTo(t, dst, "FLUSHALL")
	wantBackup(t, dst, 0, `the feed "ended" is restored`, "restore", dir, "--settings")
	for i, f := range feedsAt(t, src) {
		if got := feedsAt(t, dst)[i].FeedSpec; !reflect.DeepEqual(got, f.FeedSpec) {
			t.Errorf("%+v is restored as %+v", f.FeedSpec, got)
		}
	}
	if counts := feedtest.Count(t, dial(t, dst), "changes"); counts["set user:1"] != 1 || counts["restore user:1"] != 0 {
		t.Errorf("the stream is not as it was saved: %v", counts)
	}
	setUsers(t, dst, 50, 150, "y")
	wantCopyOf(t, feedtest.Start(t, buildConsumers(t), feedtest.Options{Dial: dialAny(dst)}), 150)

	wantFeed(t, dst, 0, "records", "create changes --match user:* --size 9MiB")
	wantFeed(t, dst, 0, "dropped", "drop ended")
	repliesTo(t, dst, "SELECT 2", "SET ended occupied")
	wantBackup(t, dst, 0, "ended is a string", "restore", dir, "--settings-only")
	wantBackup(t, dst, 0, `the feed "changes" is kept`, "restore", dir, "--settings-only")
	wantFeed(t, dst, 0, "9.0 MiB", "list")
}

func TestFeedKeepsAnExactCopyThroughPromotions(t *testing.T) {
	t.Parallel()
	east, west := emptyNode(t, 8, 1, 2), emptyNode(t, 8, 1)
	dir := filepath.Join(t.TempDir(), "points")
	wantStandby(t, west, 0, "is a standby", "demote")
	runFollower(t, east.HTTP, dir, "1h")
	follower := runFollower(t, west.HTTP, dir, "1h")
	mirror := startMirror(t, east, west)
	wantFeed(t, east, 0, "records", "create doomed --match x --db 3")
	setUsers(t, east, 0, 100, "east")
	awaitStandbyPoint(t, west)
	setUsers(t, east, 50, 150, "last")

	wantStandby(t, east, 0, "is a standby at", "demote")
	wantStandby(t, west, 0, "with all writes", "promote", dir)
	setUsers(t, west, 100, 200, "west")
	wantCopyOf(t, mirror, 200)

	// The old primary must drop its feed before that database can become a cache.
	wantFeed(t, west, 0, "dropped", "drop doomed")
	repliesTo(t, west, "SELECT 3", "DEL doomed")
	setCache(t, west, 3, 1<<20)
	awaitStandbyPoint(t, east)
	stopFollower(t, follower)
	setUsers(t, west, 150, 300, "lost")
	wantCopyOf(t, mirror, 300)
	must(t, west.Kill())
	wantStandby(t, east, 0, "are lost", "promote", dir, "--force")
	wantCopyOf(t, mirror, 200)
	setUsers(t, east, 190, 210, "back")
	wantCopyOf(t, mirror, 210)
	if feeds := feedsAt(t, east); len(feeds) != 1 {
		t.Errorf("the feeds are %+v", feeds)
	}
}
