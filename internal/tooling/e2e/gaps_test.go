//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"shardkv/internal/base/wake"
)

// If this fails, the subscribers of a stalled node miss messages or events, or lose their connections for nothing.
func TestSubscribersOfAStalledNodeGetEverything(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, g := threeAndGateway(t)
	repliesTo(t, c.Nodes[0], "CONFIG SET notify-keyspace-events K$")
	news := dialRaw(t, g).send("SUBSCRIBE c").expect("*3 $9 subscribe $1 c :1")
	events := dialRaw(t, g).send("SUBSCRIBE __keyspace@0__:k").expect("*3 $9 subscribe $16 __keyspace@0__:k :1")
	writer := dialRaw(t, c.Nodes[0])
	must(t, g.Pause())
	last := 1000
	for end := time.Now().Add(7 * time.Second); time.Now().Before(end); wake.Sleep(t.Context(), 20*time.Millisecond) {
		last++
		writer.send(fmt.Sprint("PUBLISH c ", last), "SET k v").skipTo("+OK\r\n")
	}
	must(t, g.Resume())
	for i := 1001; i <= last; i++ {
		news.expect(fmt.Sprint("*3 $7 message $1 c $4 ", i))
		events.expect("*3 $7 message $16 __keyspace@0__:k $3 set")
	}
}

// If this fails, a subscriber stays connected after a loss, or one of another channel does not.
func TestSubscribersAreDisconnectedAfterALoss(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, g := threeAndGateway(t)
	a := c.Nodes[0]
	repliesTo(t, a, "CONFIG SET notify-keyspace-events E$")
	big := dialRaw(t, g).send("PSUBSCRIBE b*").expect("*3 $10 psubscribe $2 b* :1")
	events := dialRaw(t, g).send("SUBSCRIBE __keyevent@0__:set").expect("*3 $9 subscribe $18 __keyevent@0__:set :1")
	other := dialRaw(t, g).send("SUBSCRIBE c").expect("*3 $9 subscribe $1 c :1")
	wantEnd := func(conn rawConn) {
		t.Helper()
		_, err := io.Copy(io.Discard, conn)
		must(t, err)
	}
	writer := dialPatiently(t, a)
	must(t, g.Pause())
	inPipelines(t, writer, 40, func(int) []any { return []any{"PUBLISH", "big", strings.Repeat("x", 1<<20)} })
	inPipelines(t, writer, 200, func(int) []any { return []any{"SET", strings.Repeat("k", 30_000), "v"} })
	must(t, g.Resume())
	wantEnd(big)
	wantEnd(events)
	awaitReplyWith(t, g, "pubsub_gap_disconnections:2", "INFO", "stats")
	awaitReplyWith(t, a, "1", "PUBLISH", "c", "x")
	other.expect("*3 $7 message $1 c $1 x")

	// The messages that wait for a node die with their publisher.
	must(t, g.Pause())
	repliesTo(t, a, "PUBLISH c y", "PUBLISH c z")
	must(t, a.Kill())
	must(t, g.Resume())
	wantEnd(other)
}
