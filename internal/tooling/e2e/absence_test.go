//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

// If this fails, a master that wakes brings back the sessions that were deleted at its successor.
func TestWokenMasterRunsNothingOld(t *testing.T) {
	t.Parallel()
	c := three(t, 1)
	// The writes that are under way at a short pause still have time left when it ends.
	deleteDuringPause(t, c, 0)
	if !testing.Short() {
		deleteDuringPause(t, c, 15*time.Second)
	}
}

// deleteDuringPause pauses the master, at least until its clients have set and deleted their keys at the next one.
func deleteDuringPause(t *testing.T, c *harness.Cluster, atLeast time.Duration) {
	const clients = 24
	old := awaitMaster(t, c, nil, c.Nodes...)
	var keys []string
	var ready, gaveUp sync.WaitGroup
	paused := make(chan struct{})
	ready.Add(clients)
	for i := range clients {
		key := fmt.Sprint("session:", i)
		keys = append(keys, key)
		gaveUp.Go(func() {
			conn := &harness.Client{Addr: old.Client, Timeout: 2 * time.Second}
			defer conn.Close()
			write := func() bool {
				results := conn.Pipeline(waysToWrite[i%len(waysToWrite)](key, "v")...)
				return results[len(results)-1].Outcome != harness.Unknown
			}
			write()
			ready.Done()
			switch i % 3 { // The others write on into the pause.
			case 0:
				<-paused
			case 1: // Its next connection waits to be accepted.
				conn.Close()
				<-paused
			}
			for write() {
			}
		})
	}
	ready.Wait()
	must(t, old.Pause())
	until := time.Now().Add(atLeast)
	close(paused)
	gaveUp.Wait()

	conn := &harness.Client{Addr: awaitMaster(t, c, old, others(c, old)...).Client}
	defer conn.Close()
	for _, key := range keys {
		_, _, err := conn.Retry(3*leaderBound, "SET", key, "v")
		must(t, err)
		_, _, err = conn.Retry(leaderBound, "DEL", key)
		must(t, err)
	}
	wake.Sleep(t.Context(), time.Until(until))
	must(t, old.Resume())

	fresh := &harness.Client{Addr: old.Client}
	defer fresh.Close()
	if _, _, err := fresh.Retry(3*leaderBound, "SET", "after", "v"); err != nil {
		t.Errorf("a client that connects after the pause: %v", err)
	}
	awaitSoleClient(t, fresh)
	if back, _, err := conn.Retry(leaderBound, append([]string{"EXISTS"}, keys...)...); back != int64(0) {
		t.Errorf("%v of %d deleted sessions are back (%v)", back, clients, err)
	}
}

// skipTo reads up to the end of a text.
func (c rawConn) skipTo(text string) {
	c.t.Helper()
	must(c.t, c.SetReadDeadline(time.Now().Add(time.Minute)))
	var got []byte
	for next := make([]byte, 1); !bytes.HasSuffix(got, []byte(text)); got = append(got, next[0]) {
		if _, err := c.Read(next); err != nil {
			c.t.Fatalf("got %.200q, %v; want %q", got, err, text)
		}
	}
}

// If this fails, a pause closes connections whose clients had nowhere else to go, or no time to.
func TestPausesThatCloseNothing(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1)
	lone := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1}, harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}})
	must(t, lone.Start())
	must(t, lone.AwaitServing(3*formBound))
	for name, pause := range map[string]struct {
		nodes []*harness.Node
		lasts time.Duration
	}{
		"a second":          {c.Nodes[:1], time.Second},
		"the whole cluster": {c.Nodes, 6 * time.Second},
		"a lone node":       {lone.Nodes, 6 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			var idle, waiting []rawConn
			for _, n := range pause.nodes {
				idle = append(idle, dialRaw(t, n))
				must(t, n.Pause())
				waiting = append(waiting, dialRaw(t, n).send("SET waited v"))
			}
			stall(t, pause.lasts, pause.nodes...)
			for i := range pause.nodes {
				waiting[i].expect("+OK")
				idle[i].send("SET idle v").expect("+OK")
			}
		})
	}
}

// If this fails, a subscriber loses its connection to a short absence, or can write after it.
func TestSubscribersOutlastAnAbsence(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1)
	n := c.Nodes[0]
	listener := dialRaw(t, n)
	writer := dialRaw(t, n)
	for _, client := range []rawConn{listener, writer} {
		client.send("HELLO 3", "GET k", "SUBSCRIBE news").skipTo("news\r\n:1\r\n")
	}
	must(t, n.Pause())
	writer.send("SET old v")
	listener.send("PING")
	stall(t, 5*time.Second, n)
	listener.skipTo("+PONG")
	if reply, err := io.ReadAll(writer); len(reply) > 0 || err != nil {
		t.Errorf("a write that has waited got %q, %v", reply, err)
	}
	client := dial(t, n)
	must(t, harness.Await(leaderBound, func(ctx context.Context) error { return client.Publish(ctx, "news", "hello").Err() }))
	listener.skipTo("hello")
	if found, err := client.Exists(t.Context(), "old").Result(); found != 0 || err != nil {
		t.Errorf("EXISTS: %d, %v", found, err)
	}
}
