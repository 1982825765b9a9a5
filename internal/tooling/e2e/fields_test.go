//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// smallHashBytes is more than the MEMORY USAGE of a hash with a few short fields.
const smallHashBytes = 500

func fillTimedFields(t testing.TB, n *harness.Node, key string, size int, expiry time.Time) {
	conn := harness.Client{Addr: n.Client}
	defer conn.Close()
	for first := 0; first < size; first += 5000 {
		count := min(5000, size-first)
		args := []string{"HSETEX", key, "PXAT", fmt.Sprint(expiry.UnixMilli()), "FIELDS", strconv.Itoa(count)}
		for i := range count {
			args = append(args, strconv.Itoa(first+i), "value")
		}
		_, _, err := conn.Retry(refusedBound, args...)
		must(t, err)
	}
}

func awaitFields(t testing.TB, n *harness.Node, key string, want int64) {
	must(t, harness.Await(leaderBound, func(context.Context) error {
		if got := repliesTo(t, n, "HLEN "+key)[0]; got != want {
			return fmt.Errorf("%s has %v fields, want %d", key, got, want)
		}
		return nil
	}))
}

func TestFieldTimesSurviveCopiesAndBackups(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	src, dst := emptyNode(t, 16, 1, 2), emptyNode(t, 5, 1)
	fillTimedFields(t, src, "first", 20_000, time.Now().Add(time.Hour)) // enough for a streamed copy
	repliesTo(t, src, "HPERSIST first FIELDS 1 0", "HPEXPIRE first 1 FIELDS 1 1", "RENAME first large",
		"HSETEX short PX 2000 FIELDS 2 a 1 b 2", "HPERSIST short FIELDS 1 b", "HSETEX gone PX 2000 FIELDS 1 a 1")
	dir := filepath.Join(t.TempDir(), "backup")
	wantBackup(t, src, 0, "", "create", dir)
	manifest, err := os.ReadFile(filepath.Join(dir, "manifest.json"))
	must(t, err)
	if !strings.Contains(string(manifest), `"version": 3`) {
		t.Errorf("release 0.3.0 would not refuse this backup: %s", manifest)
	}
	wantBackup(t, dst, 0, "", "restore", dir)
	for _, n := range []*harness.Node{src, dst} {
		awaitFields(t, n, "large", 19_999)
		awaitFields(t, n, "short", 1)
		awaitFields(t, n, "gone", 0)
		if got := fmt.Sprint(repliesTo(t, n, "DBSIZE", "KEYS g*", "TYPE gone")); got != "[2 [] none]" {
			t.Errorf("a hash without fields is left: %s", got)
		}
		if out, errs, status := n.CLI(time.Minute, "verify"); status != 0 {
			t.Errorf("verify: %s%s", out, errs)
		}
	}
	wantSameReplies(t, src, dst, "HGETALL large", "HPEXPIRETIME large FIELDS 4 0 1 2 19999")
}
