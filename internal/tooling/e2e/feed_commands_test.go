//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/settings"
	"shardkv/internal/tooling/harness"
)

func TestFeedCommands(t *testing.T) {
	t.Parallel()
	n := emptyNode(t, 8, 1, 2)
	repliesTo(t, n, "RPUSH list x", "XADD orders 1-1 item x")
	setCache(t, n, 3, 1<<20)
	for _, step := range []struct {
		status     int
		text, line string
	}{
		{0, "there is no feed", "list"},
		{2, "--match", "create f"},
		{2, "--match", "create f" + strings.Repeat(" --match x", 9)},
		{2, "256 bytes", "create f --match " + strings.Repeat("x", 257)},
		{2, "UTF-8", "create f --match \xff"},
		{2, "--events", "create f --match x --events set,new"},
		{2, "--events", "create f --match x --events sett"},
		{2, "--db", "create f --match x --db -1"},
		{2, "--stream-db", "create f --match x --stream-db 9999"},
		{2, "--keep", "create f --match x --keep 0"},
		{2, "--keep", "create f --match x --keep 5"},
		{2, "--size", "create f --match x --size 5%"},
		{1, "list is a list: delete it, or choose another key", "create list --match x"},
		{1, "orders is a stream: delete it, or choose another key", "create orders --match x"},
		{1, "database 3 is a cache, which could evict the stream: add --stream-db", "create f --match x --db 3"},
		{0, "24h0m and 1.0 GiB in database 4", "create f --match x --match y,z --db 3 --stream-db 4 --events del,evicted"},
		{0, "168h0m and 1.0 GiB", "create f --match y,z --match x --db 3 --stream-db 4 --events evicted,del --keep 7d"},
		{0, "168h0m and 2.0 MiB", "create f --match x --match y,z --db 3 --stream-db 4 --events del,evicted --size 2MiB"},
		{1, "the feed f has other settings: drop it first", "create f --match x"},
		{0, "x y,z  del,evicted", "list"},
		{1, "there is no feed g: see shardkv feed list", "drop g"},
		{1, `there is no feed "g\x1b"`, "drop g\x1b"},
		{1, `there is no feed "g\u009b\u202e"`, "drop g\u009b\u202e"},
	} {
		wantFeed(t, n, step.status, step.text, step.line)
	}
	wantOutput(t, n, 1, "database 4 holds the stream of a feed", "cache set 4 --size 1MiB --force")
	must(t, n.Kill())
	must(t, n.Start())
	must(t, harness.Await(time.Minute, n.Serving))
	wantFeed(t, n, 0, "its stream stays", "drop f")
	wantFeed(t, n, 0, "there is no feed", "list")
	if got := fmt.Sprint(repliesTo(t, n, "SELECT 4", "TYPE f")); got != "[OK stream]" {
		t.Errorf("after the drop: %s", got)
	}
	wantFeed(t, n, 0, "records", "create f --match other --db 4")
}

func TestFeedsNeedTheirClusterVersion(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	old, err := harness.Released(harness.LastRelease)
	must(t, err)
	n := startShape(t, 4, 1, 1, harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}, Bin: old}).Nodes[0]
	must(t, n.Kill())
	n.Bin = ""
	must(t, n.Start())
	must(t, harness.Await(time.Minute, n.Serving))
	wantFeed(t, n, 1, "a feed needs cluster version 9, and this cluster is at 8: upgrade every node, then run shardkv upgrade finalize", "create f --match x")
	wantFeed(t, n, 1, "there is no feed f", "drop f")
	wantOutput(t, n, 0, "", "upgrade finalize")
	wantFeed(t, n, 0, "records", "create f --match x")
}

func TestFeedCreateSaysWhatIsDown(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShape(t, 8, 1, 2, harness.Spec{Name: "a", Groups: []int{1}}, harness.Spec{Name: "b", Groups: []int{2}}, harness.Spec{Name: "c", Ctrler: true})
	a, b, ctrler := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	wantFeed(t, a, 0, "records", "create f --match x")
	must(t, b.Kill())
	wantFeed(t, a, 1, "there is no feed typo", "drop typo")
	wantFeed(t, a, 1, "the change is stored, but group 2 has not confirmed it: see shardkv status, then repeat the command", "drop f")
	must(t, b.Start())
	must(t, harness.Await(time.Minute, b.Serving))
	wantFeed(t, b, 0, "is dropped", "drop f")
	wantFeed(t, a, 1, "there is no feed f", "drop f")

	// The stream is a program's own, which create cannot see while all groups are down.
	repliesTo(t, a, "XADD own 1-1 field value")
	must(t, a.Kill())
	must(t, b.Kill())
	wantFeed(t, ctrler, 1, "has not confirmed it: see shardkv status, then repeat the command", "create own --match x")
	must(t, c.Start(a, b))
	must(t, harness.Await(time.Minute, a.Serving))
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if feeds := feedsAt(t, a); len(feeds) != 1 || !strings.Contains(feeds[0].Error, "no feed has written") {
			return fmt.Errorf("%+v", feeds)
		}
		return nil
	}))
	wantPrinted(t, a, "[1 1]", "XLEN own", "DEL own")
	wantFeed(t, a, 0, "records", "create own --match x")

	err := a.Post(t.Context(), adminapi.PathFeedCreate, settings.FeedSpec{Key: "f", Match: []string{"x"}, KeepSeconds: 0.5}, new(settings.FeedSpec))
	if err == nil || !strings.Contains(err.Error(), "keep_seconds must be") {
		t.Errorf("the route answers %v", err)
	}
	must(t, ctrler.Kill())
	wantFeed(t, a, 1, "the ctrler has no leader that answers, nothing was changed: see shardkv status", "create f --match x")
}

func TestFeedShowsItsLag(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := emptyNode(t, 8, 1, 2)
	mirror := startMirror(t, n)
	repliesTo(t, n, "SET changes occupied", "ACL SETUSER shop on >"+routePassword+" ~user:* +@all")
	setUsers(t, n, 0, 100, "x")
	awaitStandbyProblem(t, n, `warning: the feed "changes" is`)
	wantOutput(t, n, 0, "WRONGTYPE", "status")
	wantFeed(t, n, 0, "5.0 MiB", "create changes --match user:* --size 5MiB")
	wantOutput(t, n, 0, "The outboxes of feeds keep", "space")
	label := fmt.Sprintf(`{feed="%d"}`, feedsAt(t, n)[0].ID)
	series, err := n.Metrics(t.Context())
	must(t, err)
	for name, least := range map[string]float64{"lag_seconds": 10, "backlog_bytes": 700, "entries_total": 1, "resets_total": 1} {
		if got := series["shardkv_feed_"+name+label]; got < least {
			t.Errorf("%s is %v, want at least %v", name, got, least)
		}
	}
	for _, path := range []string{"/v1/status", "/v1/overview", adminapi.PathFeeds, "/metrics"} {
		_, body := routeUser{name: "shop"}.get(t, n, path)
		if strings.Contains(body, "user:*") || strings.Contains(body, `"changes`) || !strings.Contains(body, "lag_seconds") {
			t.Errorf("%s shows a user who cannot read the stream: %.2000s", path, body)
		}
	}
	repliesTo(t, n, "DEL changes")
	wantCopyOf(t, mirror, 100)
}
