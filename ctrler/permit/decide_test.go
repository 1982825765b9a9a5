package permit

import (
	"strings"
	"testing"
)

// The simulator has only groups that are complete.
func TestSmallGroups(t *testing.T) {
	group := func(name string, wanted int, nodes ...string) Group {
		g := Group{Name: name, Wanted: wanted}
		for _, node := range nodes {
			g.Voters = append(g.Voters, Voter{node, Working})
		}
		return g
	}
	held := Table{Permits: []Permit{{Node: "c"}}}
	for _, c := range []struct {
		groups    []Group
		reason    string
		permanent bool
	}{
		{[]Group{group("one", 1, "a")}, "one has fewer than three replicas", true},
		{[]Group{group("two", 2, "a", "b")}, "two has fewer than three replicas", true},
		{[]Group{group("growing", 3, "a", "b")}, "growing has only 2 of its 3 voters", false},
		{[]Group{group("shrinking", 3, "a", "b", "c", "d", "e")}, "c holds a permit", false},
		{[]Group{group("one", 1, "a"), group("three", 3, "a", "b", "c")}, "three would lose its majority", false},
	} {
		_, refusal := held.Decide("a", View{Groups: c.groups})
		if refusal == nil || !strings.Contains(refusal.Reason, c.reason) || refusal.Permanent != c.permanent {
			t.Errorf("got %+v, want %q", refusal, c.reason)
		}
		if _, refusal := held.Decide("gateway", View{Groups: c.groups}); refusal != nil {
			t.Errorf("a gateway got %+v", refusal)
		}
	}
}

func TestPermitOfAWrongClockEnds(t *testing.T) {
	if left := (Permit{Granted: 100 * Lifetime}).Left(0); left != 0 {
		t.Errorf("%d ms are left", left)
	}
}
