//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/adminapi"
	"shardkv/internal/tooling/feedtest"
	"shardkv/internal/tooling/harness"
)

func buildConsumers(t *testing.T) string {
	return feedtest.Build(t, "Keep an exact copy", "Act on expired sessions")
}

func dialAny(nodes ...*harness.Node) func() (net.Conn, error) {
	return func() (net.Conn, error) { return harness.Dial(nodes[rand.IntN(len(nodes))].Client, time.Second) }
}

// startMirror creates the manual's feed, and starts the consumer that keeps a copy.
func startMirror(t *testing.T, nodes ...*harness.Node) *feedtest.Consumer {
	wantFeed(t, nodes[0], 0, "records", "create changes --match user:*")
	return feedtest.Start(t, buildConsumers(t), feedtest.Options{Dial: dialAny(nodes...)})
}

// wantFeed runs a feed command, and checks its exit status and output.
func wantFeed(t testing.TB, n *harness.Node, status int, text, line string) {
	t.Helper()
	wantOutput(t, n, status, text, "feed "+line)
}

func wantOutput(t testing.TB, n *harness.Node, status int, text, line string) {
	t.Helper()
	out, errs, got := n.CLI(2*time.Minute, strings.Split(line, " ")...)
	if got != status || !strings.Contains(out+errs, text) {
		t.Fatalf("%.200s: exit status %d, want %d and %q\n%s%s", line, got, status, text, out, errs)
	}
}

func feedsAt(t testing.TB, n *harness.Node) (feeds []adminapi.Feed) {
	t.Helper()
	must(t, n.Get(t.Context(), adminapi.PathFeeds, &feeds))
	return feeds
}

// setUsers sets the keys from user:from up to user:to.
func setUsers(t *testing.T, n *harness.Node, from, to int, value string) {
	t.Helper()
	line := "MSET"
	for i := from; i < to; i++ {
		line += fmt.Sprint(" user:", i, " ", value)
	}
	repliesTo(t, n, line)
}

// dumpOfUsers writes a Redis dump with the same keys, and no checksum.
func dumpOfUsers(t *testing.T, from, to int) (path string) {
	dump := []byte("REDIS0009")
	for i := from; i < to; i++ {
		key := fmt.Sprint("user:", i)
		dump = fmt.Appendf(dump, "\x00%c%s\x08imported", len(key), key)
	}
	path = filepath.Join(t.TempDir(), "dump.rdb")
	must(t, os.WriteFile(path, append(dump, "\xff\x00\x00\x00\x00\x00\x00\x00\x00"...), 0o600))
	return path
}

func wantCopyOf(t *testing.T, mirror *feedtest.Consumer, keys int) {
	t.Helper()
	if got := mirror.AwaitExactCopy(time.Minute); got != keys {
		t.Fatalf("the copy and the cluster have %d keys, want %d", got, keys)
	}
}

func TestFeedKeepsAnExactCopy(t *testing.T) {
	t.Parallel()
	c := startShape(t, 16, 3, 2, harness.Three(1, 2)...)
	n := c.Nodes[0]
	setUsers(t, n, 0, 100, "before")
	mirror := startMirror(t, c.Nodes...)
	wantCopyOf(t, mirror, 100)

	t.Log("writes")
	setUsers(t, n, 50, 300, "after")
	repliesTo(t, n, "DEL user:0", "RENAME user:1 other", "PEXPIRE user:2 1", "EVAL redis.call('append','user:3','x') 0")
	wantCopyOf(t, mirror, 297)

	t.Log("an undo")
	dir := filepath.Join(t.TempDir(), "backup")
	wantBackup(t, n, 0, "", "create", dir)
	setUsers(t, n, 200, 310, "mistake")
	wantCopyOf(t, mirror, 307)
	wantBackup(t, n, 0, "", "restore", dir, "--match", "user:*", "--replace")
	wantCopyOf(t, mirror, 307)
	if counts := feedtest.Count(t, mirror.Client, "changes"); counts["restore user:250"] != 1 || counts["reset lost"] > 0 {
		t.Errorf("user:250 was restored %d times, and events were lost %d times", counts["restore user:250"], counts["reset lost"])
	}

	t.Log("an undo of all keys, the stream among them")
	setUsers(t, n, 200, 320, "again")
	wantCopyOf(t, mirror, 317)
	wantBackup(t, n, 0, "", "restore", dir, "--match", "*", "--replace")
	wantCopyOf(t, mirror, 317)

	t.Log("a flush")
	repliesTo(t, n, "FLUSHALL")
	setUsers(t, n, 0, 10, "flushed")
	wantCopyOf(t, mirror, 10)

	t.Log("an import")
	dump := dumpOfUsers(t, 5, 200)
	wantOutput(t, n, 1, "`shardkv feed drop`", "import "+dump)
	wantOutput(t, n, 0, "", "import --replace "+dump)
	wantCopyOf(t, mirror, 200)
}

// The survivor lacks writes that the consumer has seen, and its ctrler lacks the feed.
func TestFeedKeepsAnExactCopyThroughARecovery(t *testing.T) {
	t.Parallel()
	c := startShape(t, 16, 3, 2, harness.Three(1, 2)...)
	a, b := c.Nodes[0], c.Nodes[1]
	mirror := startMirror(t, c.Nodes...)
	setUsers(t, a, 0, 100, "kept")
	replicasEqual(t, a)
	killEach(t, a)
	must(t, harness.Await(time.Minute, b.Serving))
	setUsers(t, b, 50, 200, "lost")
	wantCopyOf(t, mirror, 200)
	killEach(t, c.Nodes[1:]...)
	must(t, a.Start())
	for _, what := range []string{"ctrler recover", "group recover 1", "group recover 2"} {
		must(t, harness.Await(time.Minute, func(context.Context) error {
			if _, errs, status := a.CLI(time.Minute, append(strings.Fields(what), "--from", "a", acceptLoss)...); status != 0 {
				return fmt.Errorf("%s: %s", what, errs)
			}
			return nil
		}))
	}
	wantCopyOf(t, mirror, 100)
	setUsers(t, a, 90, 110, "new")
	wantCopyOf(t, mirror, 110)
}

func TestFeedEndsSessions(t *testing.T) {
	t.Parallel()
	c := startShape(t, 16, 3, 2, harness.Three(1, 2)...)
	n := c.Nodes[0]
	runPage(t, n, "feeds.md", "Act on expired sessions")
	program := buildConsumers(t)
	start := func(name string) *feedtest.Consumer {
		return feedtest.Start(t, program, feedtest.Options{Dial: dialAny(c.Nodes...), Worker: name})
	}
	client := dial(t, n)
	expire := func(from, to int) {
		_, err := client.Pipelined(t.Context(), func(p redis.Pipeliner) error {
			for i := from; i < to; i++ {
				p.Set(t.Context(), fmt.Sprint("session:", i), "x", 50*time.Millisecond)
			}
			return nil
		})
		must(t, err)
	}

	// A worker takes entries and crashes.
	repliesTo(t, n, "SET session:alive x", "SET session:deleted x", "DEL session:deleted", "XGROUP CREATE ended cleanup $")
	expire(0, 300)
	repliesTo(t, n, "XREADGROUP GROUP cleanup one COUNT 20 BLOCK 5000 STREAMS ended >")
	workers := []*feedtest.Consumer{start("one"), start("two")}
	awaitEnded := func(sessions int, swept bool) {
		t.Helper()
		must(t, harness.Await(time.Minute, func(context.Context) error {
			one, two := workers[0].State(), workers[1].State()
			for i := range sessions {
				if key := fmt.Sprint("session:", i); one.Ended[key]+two.Ended[key] != 1 {
					return fmt.Errorf("%s was ended %d times", key, one.Ended[key]+two.Ended[key])
				}
			}
			if ended := len(one.Ended) + len(two.Ended); ended != sessions || (one.Sweeps+two.Sweeps > 0) != swept {
				return fmt.Errorf("%d sessions were ended, with %d sweeps", ended, one.Sweeps+two.Sweeps)
			}
			pending, err := client.XPending(t.Context(), "ended", "cleanup").Result()
			if err != nil || pending.Count > 0 {
				return fmt.Errorf("pending: %v, %v", pending, err)
			}
			return nil
		}))
	}
	awaitEnded(300, false)
	repliesTo(t, n, "DEL ended")
	expire(300, 400)
	awaitEnded(400, true)
}

func TestSixteenFeeds(t *testing.T) {
	t.Parallel()
	c := startShape(t, 16, 3, 2, harness.Three(1, 2)...)
	n := c.Nodes[0]
	mirror := startMirror(t, c.Nodes...)
	t.Run("create", func(t *testing.T) {
		for i := range 15 {
			t.Run(fmt.Sprint(i), func(t *testing.T) {
				t.Parallel()
				wantFeed(t, c.Nodes[i%3], 0, "records", fmt.Sprint("create feed", i, " --match *"))
			})
		}
	})
	wantFeed(t, n, 1, "a cluster can have 16 feeds: drop one", "create more --match *")
	setUsers(t, n, 0, 1000, "x")
	wantCopyOf(t, mirror, 1000)
	must(t, harness.Await(time.Minute, func(context.Context) error {
		feeds := feedsAt(t, n)
		for _, f := range feeds {
			length, err := mirror.Client.XLen(t.Context(), f.Key).Result()
			if len(feeds) != 16 || f.Entries-f.Resets != 1000 || f.Entries != length || f.Backlog > 0 {
				return fmt.Errorf("of %d feeds, one has %d entries (%v) and shows %+v", len(feeds), length, err, f)
			}
		}
		return nil
	}))
}

func TestFeedTakesAMillionExpiries(t *testing.T) {
	skipIfShort(t)
	const keys, depth = 1_000_000, 5000
	n := emptyNode(t, 256, 1, 2)
	mirror := feedtest.Start(t, buildConsumers(t), feedtest.Options{Dial: dialAny(n)})
	client := dial(t, n)
	load := func(count int, expiry time.Time) time.Duration {
		start := time.Now()
		for i := 0; i < count; i += depth {
			_, err := client.Pipelined(t.Context(), func(p redis.Pipeliner) error {
				for j := range depth {
					p.Do(t.Context(), "SET", fmt.Sprint("user:e", i+j), "x", "PXAT", expiry.UnixMilli())
				}
				return nil
			})
			must(t, err)
		}
		return time.Since(start)
	}
	// A tenth of the keys shows how long all take on this host.
	allowed := 25*load(keys/10, time.Now().Add(time.Hour)) + 20*time.Second
	expiry := time.Now().Add(allowed)
	t.Logf("the keys were written in %v of %v", load(keys, expiry), allowed)
	setUsers(t, n, 0, 100, "lasting")
	wantFeed(t, n, 0, "records", "create changes --match user:*")
	if time.Now().After(expiry) {
		t.Fatal("void: the keys expired before the feed began")
	}
	var worst adminapi.Feed
	must(t, harness.Await(10*time.Minute, func(context.Context) error {
		f := feedsAt(t, n)[0]
		worst.LagSeconds = max(worst.LagSeconds, f.LagSeconds)
		worst.Backlog = max(worst.Backlog, f.Backlog)
		if f.Entries-f.Resets < keys {
			return fmt.Errorf("the feed is at %+v", f)
		}
		return nil
	}))
	t.Logf("all entries came within %v, with a lag of up to %.1f s and a backlog of up to %d bytes", time.Since(expiry), worst.LagSeconds, worst.Backlog)
	wantCopyOf(t, mirror, 100)
	counts := feedtest.Count(t, client, "changes")
	delete(counts, "reset start")
	for entry, count := range counts {
		if count != 1 || !strings.HasPrefix(entry, "expired user:e") {
			t.Fatalf("the stream has %q %d times", entry, count)
		}
	}
	if len(counts) != keys {
		t.Errorf("%d keys are reported", len(counts))
	}
}
