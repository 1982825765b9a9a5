//go:build e2e

package e2e

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"shardkv/internal/kv"
)

// Elements that span several rows arrive whole after a move, a crash and a restore.
func TestLongElementsAreCarried(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1, 2)
	a := c.Nodes[0]
	long, field := strings.Repeat("0123456", kv.MaxLongValue)[:kv.MaxLongValue], strings.Repeat("f", kv.MaxValue)
	group(t, a, "leave", "2")
	repliesTo(t, a, "HSET h "+field+" "+long, "RPUSH l "+long[:200_000]+" "+long+" "+long[1:], "XADD x 1 f "+long, "XGROUP CREATE x g 0")
	group(t, a, "join", "2")
	group(t, a, "leave", "1")
	must(t, c.Nodes[1].Kill())
	must(t, c.Nodes[1].Start())
	must(t, c.AwaitServing(leaderBound))
	replicasEqual(t, a)
	dir, restored := t.TempDir(), emptyNode(t, 4, 1)
	wantBackup(t, a, 0, "keys: 3,", "create", dir)
	wantBackup(t, restored, 0, "keys:", "restore", dir)
	lines := []string{"HGETALL h", "BRPOPLPUSH l other 0", "RPOP l", "XREADGROUP GROUP g c STREAMS x >"}
	want := []any{[]any{field, long}, long[1:], long, []any{[]any{"x", []any{[]any{"1-0", []any{"f", long}}}}}}
	for name, got := range map[string][]any{"moved": repliesTo(t, a, lines...), "restored": repliesTo(t, restored, lines...)} {
		for i := range lines {
			if !reflect.DeepEqual(got[i], want[i]) {
				t.Errorf("%s, %s: %.80s", name, lines[i], fmt.Sprint(got[i]))
			}
		}
	}
}
