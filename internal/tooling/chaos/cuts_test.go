//go:build chaos

package chaos

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	cutClients = 6
	cutBound   = 20 * time.Second // for a write while a direction is cut, and after it

	balanceBound = 90 * time.Second // for the leaders of a new cluster to spread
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

// TestCutOffFromALeavingGroup breaks the link between the leaders of two groups. One group then
// leaves the config, but takes 40 s to hand its last shard over. Clients must be led to the third node alone.
func TestCutOffFromALeavingGroup(t *testing.T) {
	t.Parallel()
	// If only one group remained, its leadership would move to the third node and end the fault.
	s := newSmall(t, "", threeWith("[migration]\npull_rate = \"64KiB/s\"\n", 1, 2, 3))
	last := s.homed(1, firstSeed(t), 40*64<<10)
	must(t, last.write(s.members))
	var donor, recipient, third *member
	must(t, harness.Await(balanceBound, func(ctx context.Context) error {
		donor = s.leaderNow(ctx, 1)
		recipient = s.leaderNow(ctx, 2)
		third = s.leaderNow(ctx, 3)
		for _, m := range s.members {
			if m != donor && m != recipient && m != third {
				return fmt.Errorf("%s leads no group, so leaders may still move", m.Name)
			}
		}
		return nil
	}))
	must(t, s.net.Cut(donor.link, recipient.link))
	n := &nemesis{w: s.world}
	must(t, n.awaitLed(t.Context()))

	if out, errs, status := third.view().CLI(cutBound, "group", "leave", "1"); status != 0 {
		t.Fatalf("group leave: exit status %d: %s%s", status, errs, out)
	}
	copying := func(ctx context.Context) error {
		st, err := third.view().Status(ctx)
		if err != nil {
			return err
		}
		for _, m := range st.Migrations {
			if int(m.Shard) == last.shard() && m.Phase == "copy" {
				return nil
			}
		}
		return fmt.Errorf("shard %d is not being copied: %+v", last.shard(), st.Migrations)
	}
	must(t, harness.Await(cutBound, copying))
	must(t, n.awaitLed(t.Context()))
	must(t, copying(t.Context())) // Otherwise the clients may have been led there only after the move.

	must(t, s.net.Heal())
	must(t, harness.Await(votersBound, s.serving))
	must(t, harness.Await(cutBound, func(ctx context.Context) error {
		if !isReady(ctx, recipient.view()) {
			return errors.New("the recipient's node is not ready after healing")
		}
		return nil
	}))
}
