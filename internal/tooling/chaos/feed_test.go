//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/tooling/feedtest"
	"shardkv/internal/tooling/harness"
)

const (
	feedDB       = 8
	feedCounters = 8
	feedPause    = 20 * time.Millisecond
)

// feedLoad is a feed with a writer, and the manual's consumer that keeps a copy.
type feedLoad struct {
	mirror *feedtest.Consumer
	starts int // the resets with which the stream began
}

func (r *run) startFeed() {
	r.feedCommand("create", "changes", "--match", "user:*", "--db", fmt.Sprint(feedDB))
	dial := func() (net.Conn, error) {
		return harness.Dial(r.w.members[rand.IntN(len(r.w.members))].view().Client, time.Second)
	}
	program := feedtest.Build(r.t, "Keep an exact copy", "Act on expired sessions")
	mirror := feedtest.Start(r.t, program, feedtest.Options{Dial: dial, DB: feedDB})
	r.feed = &feedLoad{mirror, feedtest.Count(r.t, mirror.Client, "changes")["reset start"]}
	for _, m := range r.w.members {
		r.tasks.Go(func() { writeFedKeys(r.ctx, m) })
	}
}

func (r *run) feedCommand(args ...string) {
	if _, stderr, status := r.w.members[0].view().CLI(time.Minute, append([]string{"feed"}, args...)...); status != 0 {
		r.t.Fatal(stderr)
	}
}

// writeFedKeys writes most keys only briefly, so that no later event makes up for a lost one.
func writeFedKeys(ctx context.Context, m *member) {
	for i := 0; wait(ctx, feedPause); i++ {
		key := func() string { return fmt.Sprint("user:", m.Name, ":", i/2+rand.IntN(3)) }
		counter := func() string { return fmt.Sprint("user:count:", rand.IntN(feedCounters)) }
		value := fmt.Sprint(i)
		forms := [][]string{
			{"SET", key(), value}, {"APPEND", key(), value}, {"DEL", key()}, {"SET", key(), value, "PX", "500"},
			{"MSET", key(), value, key(), value}, {"RENAME", key(), key()}, {"INCR", counter()},
			{"EVAL", "redis.call('incr', KEYS[1]) redis.call('incr', KEYS[2])", "2", counter(), counter()},
		}
		conn := &harness.Client{Addr: m.view().Client}
		if _, _, err := conn.Do("SELECT", fmt.Sprint(feedDB)); err == nil {
			conn.Do(forms[rand.IntN(len(forms))]...) // with any outcome
		}
		conn.Close()
	}
}

// checkFeed wants an exact copy, one entry for each increment, and no reset since the start.
// It then removes the feed and its keys, since verify counts those of the other clients.
func (r *run) checkFeed() {
	client := r.feed.mirror.Client
	r.feed.mirror.AwaitExactCopy(quiesce)
	must(r.t, harness.Await(quiesce, func(ctx context.Context) error {
		var feeds []adminapi.Feed
		err := r.w.members[0].view().Get(ctx, adminapi.PathFeeds, &feeds)
		if len(feeds) != 1 || feeds[0].Backlog > 0 || feeds[0].Incomplete {
			return fmt.Errorf("the feeds are %+v (%v)", feeds, err)
		}
		return nil
	}))
	counts := feedtest.Count(r.t, client, "changes")
	entries, resets := 0, 0
	for entry, n := range counts {
		entries += n
		if strings.HasPrefix(entry, "reset ") {
			resets += n
		}
	}
	if resets != r.feed.starts {
		r.t.Errorf("the faults caused %d resets; lost: %d", resets-r.feed.starts, counts["reset lost"])
	}
	for i := range feedCounters {
		key := fmt.Sprint("user:count:", i)
		if value, err := client.Get(r.t.Context(), key).Int(); err != nil || value != counts["incrby "+key] {
			r.t.Errorf("%s is %d (%v), and has %d entries", key, value, err, counts["incrby "+key])
		}
	}
	r.w.note("feed: %d entries, and an exact copy of %d keys", entries, r.feed.mirror.AwaitExactCopy(quiesce))
	r.feed.mirror.Stop()
	r.feedCommand("drop", "changes")
	must(r.t, client.FlushDB(r.t.Context()).Err())
}
