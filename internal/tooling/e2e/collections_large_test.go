//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// The trimmed rows of large collections go although every node dies in turn, and no backup shows them.
func TestTrimmedRowsArePurged(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const size = 24_000
	c := clusterOf(t, thisRelease, 1)
	a := c.Nodes[0]
	for from := 0; from < size; from += 2000 {
		zadd, rpush := []byte("ZADD board"), []byte("RPUSH queue")
		for i := from; i < from+2000; i++ {
			zadd, rpush = fmt.Appendf(zadd, " %d m%[1]d", i), fmt.Appendf(rpush, " %d", i)
		}
		repliesTo(t, a, string(zadd), string(rpush))
	}
	repliesTo(t, a, "LREM queue 1 7")
	usage := func(key string) int64 { return repliesTo(t, a, "MEMORY USAGE "+key)[0].(int64) }
	before := map[string]int64{"board": usage("board"), "queue": usage("queue")}
	want := func(want string, lines ...string) {
		t.Helper()
		if got := fmt.Sprint(repliesTo(t, a, lines...)); got != want {
			t.Fatalf("%q: %s, want %s", lines, got, want)
		}
	}
	want("[12000 [m9000] 12001]", "ZRANK board m12000", "ZRANGE board 9000 9000", "LINDEX queue 12000")
	want("[18000 OK 1]", "ZREMRANGEBYRANK board 1000 18999", "LTRIM queue 9000 14999", "ZADD board 5000 m6000")
	dir := t.TempDir()
	wantBackup(t, a, 0, "", "create", dir)
	for _, n := range c.Nodes {
		must(t, n.Kill())
		restartWith(t, n, thisRelease)
	}
	for key := range before {
		must(t, harness.Await(2*time.Minute, func(context.Context) error {
			if now := usage(key); now >= before[key]*3/10 {
				return fmt.Errorf("%s is not purged: %d bytes, at first %d", key, now, before[key])
			}
			return nil
		}))
	}
	want("[1001 [m999 m6000 m19000] 9001]", "ZRANK board m19000", "ZRANGE board 999 1001", "LINDEX queue 0")
	replicasEqual(t, a)
	restored := emptyNode(t, 16, 1)
	wantBackup(t, restored, 0, "", "restore", dir)
	wantSameReplies(t, a, restored, "ZRANGE board 0 -1 WITHSCORES", "LRANGE queue 0 -1")
}

// A paged reply shows one moment, whatever happens to its key and shard. If its view is lost,
// the client sees a closed connection, never a wrong reply.
func TestPagedReplyShowsOneMoment(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const items = 60 // more than the node and the sockets buffer
	c := startShape(t, 1, 1, 1, harness.Spec{Name: "a", Ctrler: true}, harness.Spec{Name: "b", Groups: []int{1}}, harness.Spec{Name: "c", Groups: []int{2}})
	a, value := c.Nodes[0], strings.Repeat("x", 900_000)
	item := fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
	// read takes LRANGE's reply slowly until change has returned.
	read := func(change func()) (n int, err error) {
		for range items {
			repliesTo(t, a, "RPUSH l "+value)
		}
		conn, err := harness.Dial(a.Client, time.Minute)
		must(t, err)
		defer conn.Close()
		must(t, conn.SetDeadline(time.Now().Add(3*time.Minute)))
		fmt.Fprint(conn, "LRANGE l 0 -1\r\n")
		r := bufio.NewReader(conn)
		if head, _ := r.ReadString('\n'); head != fmt.Sprintf("*%d\r\n", items) {
			t.Fatalf("the reply begins with %q", head)
		}
		changed := make(chan struct{})
		go func() { defer close(changed); change() }()
		defer func() { <-changed }()
		for got := make([]byte, len(item)); n < items; n++ {
			select {
			case <-changed:
			case <-time.After(3 * time.Second):
			}
			if _, err := io.ReadFull(r, got); err != nil {
				return n, err
			} else if string(got) != item {
				t.Fatalf("item %d is %.30q", n, got)
			}
		}
		return n, nil
	}
	group(t, a, "leave", "2")
	if n, err := read(func() {
		repliesTo(t, a, "LSET l -1 changed", "DEL l")
		group(t, a, "join", "2")
		group(t, a, "leave", "1")
	}); err != nil {
		t.Fatalf("after %d items: %v", n, err)
	}
	if n, err := read(func() { _ = c.Node("c").Kill() }); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("without its view, the reply ends after %d items with %v", n, err)
	}
}

// addNumbered runs a command with an element for each number below count, 1,000 at a time.
func addNumbered(t *testing.T, n *harness.Node, command, element string, count int) {
	for first := 0; first < count; first += 1000 {
		line := []byte(command)
		for i := first; i < min(first+1000, count); i++ {
			line = fmt.Appendf(line, " "+element, i)
		}
		repliesTo(t, n, string(line))
	}
}

func TestRenameOnAShortDisk(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := emptyNode(t, 16, 1, 2)
	addNumbered(t, n, "SADD a", "%d", 10_000)
	addNumbered(t, n, "RPUSH list", "%d", 100_000)
	repliesTo(t, n, "SET huge "+strings.Repeat("x", 33<<20))
	_, err := n.Stop()
	must(t, err)
	n.Extra = "[storage]\nmin_free = '1000000GiB'\n"
	must(t, n.Start())
	must(t, harness.Await(leaderBound, n.Serving))

	repliesTo(t, n, "RENAME a b", "RENAMENX b c", "RENAME c {c}d", "MULTI", "RENAME {c}d e", "MOVE e 1", "EXEC", "RENAME list other")
	if got := fmt.Sprint(repliesTo(t, n, "LLEN other", "SELECT 1", "SCARD e")); got != "[100000 OK 10000]" {
		t.Errorf("after the renames: %s", got)
	}
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	for _, line := range []string{"COPY other copy", "RENAME huge b"} {
		if _, _, err := conn.Do(strings.Fields(line)...); err == nil || !strings.Contains(err.Error(), "OOM disk") {
			t.Errorf("%s: %v, want -OOM", line, err)
		}
	}
}
