//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// A host misses a bulk load that is flushed. With its disk or without, it then gets the few keys that are left.
func TestFlushedLoadIsNotReplayed(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1)
	a, late := c.Nodes[0], c.Nodes[2]
	stopEach(t, late)
	conn := &harness.Client{Addr: a.Client}
	defer conn.Close()
	for i := range 200 {
		command := []string{"MSET"}
		for j := range 1000 {
			command = append(command, fmt.Sprint("{", i, "}", j), strings.Repeat("x", 100))
		}
		_, _, err := conn.Retry(leaderBound, command...)
		must(t, err)
	}
	repliesTo(t, a, "FLUSHALL")
	setNumbered(t, a, "left", 1000)
	must(t, harness.Await(3*time.Minute, func(ctx context.Context) error {
		s, err := a.Status(ctx)
		if err == nil && (s.Groups[0].Keys < 800 || s.Groups[0].Keys > 1200) {
			err = fmt.Errorf("the leader counts %d keys", s.Groups[0].Keys)
		}
		return err
	}))
	for i, disk := range []string{"old", "wiped"} {
		if disk == "wiped" {
			stopEach(t, late)
			must(t, late.Wipe())
		}
		start := time.Now()
		must(t, late.Start())
		awaitCheck(t, late)
		replicasEqual(t, a)
		t.Logf("with the %s disk it is whole after %v", disk, time.Since(start))
		if got := strings.Count(late.LogTail(10_000), "snapshot installed"); got != i+1 {
			t.Errorf("with the %s disk, %d snapshots were installed in all, want %d", disk, got, i+1)
		}
	}
}
