//go:build chaos

package chaos

import (
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	cutClients = 6
	cutBound   = 20 * time.Second // for a write while a direction is cut, and after it
)

// TestOneWayCuts cuts each of the six directions among three nodes, one after the
// other: the node that hears both others, and is heard, writes through each cut
// from soon after its beginning to its end, and every node does soon after it.
func TestOneWayCuts(t *testing.T) {
	t.Parallel()
	s := newSmall(t, "", harness.Three(1, 2))
	s.work("", cutClients, firstSeed(t), s.members...)
	hold := time.Duration(form(1, 30)) * time.Second
	for _, from := range s.members {
		for _, to := range s.members {
			if from == to {
				continue
			}
			whole := s.members[len(s.members)-from.index-to.index]
			first, second := s.leaderOf(t.Context(), 1), s.leaderOf(t.Context(), 2)
			if first == nil || second == nil {
				t.Fatal("a group has no leader")
			}
			must(t, s.net.Cut(from.link, to.link))
			cut := time.Now()
			must(t, harness.Await(cutBound, s.writes(whole)))
			took := time.Since(cut)
			wait(t.Context(), hold)
			must(t, harness.Await(cutBound, s.writes(whole)))
			must(t, s.net.Heal())
			healed := time.Now()
			for _, m := range s.members {
				must(t, harness.Await(cutBound, s.writes(m)))
			}
			s.note("%s to %s cut for %v while %s led the groups: written through %s after %v, through all %v after healing",
				from.Name, to.Name, hold, first.Name+second.Name, whole.Name, took.Round(time.Millisecond), time.Since(healed).Round(time.Millisecond))
		}
	}
	s.verdict()
}
