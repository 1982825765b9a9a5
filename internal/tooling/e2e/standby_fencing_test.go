//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/manual"
)

// If this fails, the manual's lock gives a token that a holder at the lost site has had, or a lower one.
func TestFencingTokensRiseThroughAForcedPromotion(t *testing.T) {
	t.Parallel()
	blocks, err := manual.Section("../../../docs/commands.md", "Take a lock with a fencing token", 1)
	must(t, err)
	script := strings.Split(blocks[0], `"`)[1]

	var last []int64
	// hold takes the lock twice in turn, and returns what INCR would have given as the last token.
	hold := func(n *harness.Node) (count any) {
		client := dial(t, n)
		take := func(holder string) (string, error) {
			return client.Eval(t.Context(), script, []string{"{report}:lock", "{report}:token"}, holder, 600_000).Text()
		}
		for range 2 {
			text, err := take("holder")
			must(t, err)
			token := make([]int64, 2)
			if _, err := fmt.Sscanf(text, "%d-%d", &token[0], &token[1]); err != nil || slices.Compare(token, last) <= 0 {
				t.Fatalf("the token %q follows %v", text, last)
			}
			last = token
			if text, err := take("rival"); !errors.Is(err, redis.Nil) {
				t.Fatalf("a rival got %q, %v", text, err)
			}
			count = repliesTo(t, n, "DELEX {report}:lock IFEQ holder", "INCR count")[1]
			t.Logf("token %s, INCR %v", text, count)
		}
		return count
	}

	east, west := emptyNode(t, 8, 1), emptyNode(t, 8, 1)
	dir := filepath.Join(t.TempDir(), "points")
	wantStandby(t, west, 0, "is a standby", "demote")
	follower := runFollower(t, east.HTTP, dir, "1h")
	runFollower(t, west.HTTP, dir, "1h")
	hold(east)
	awaitStandbyPoint(t, west)
	stopFollower(t, follower)
	lost := hold(east)
	must(t, east.Kill())
	wantStandby(t, west, 0, "are lost", "promote", dir, "--force")
	if count := hold(west); count != lost {
		t.Fatalf("INCR gave %v and then %v, so the promotion has not lost the writes", lost, count)
	}
}
