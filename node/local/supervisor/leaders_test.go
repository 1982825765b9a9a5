package supervisor

import (
	"fmt"
	"testing"

	"shardkv/internal/shard"
)

// If this fails, one host does the work of others after a restart, or leaderships
// wander for ever.
func TestUneven(t *testing.T) {
	type leaders = map[shard.GID]string
	all := func(shard.GID) []string { return []string{"a", "b", "c"} }
	for _, c := range []struct {
		leaders leaders
		voters  func(shard.GID) []string
		want    string
	}{
		{leaders{0: "a", 1: "a", 2: "a", 3: "a"}, all, "1 [b c]"},
		{leaders{0: "a", 1: "a", 2: "a", 3: "b"}, all, "1 [c]"},
		{leaders{0: "a", 1: "a", 2: "b", 3: "c"}, all, "0 []"},
		{leaders{0: "a", 1: "a", 2: "a", 3: "b", 4: "c"}, all, "0 []"}, // it would only change sides
		{leaders{1: "b", 2: "b", 3: "b"}, all, "0 []"},                 // others see to ttargets
		{leaders{1: "a", 2: "a", 3: "a"}, func(gid shard.GID) []string {
			return map[shard.GID][]string{1: {"a"}, 2: {"a"}, 3: {"a", "c"}}[gid]
		}, "3 [c]"},
	} {
		gid, targets := uneven("a", c.leaders, c.voters)
		if got := fmt.Sprint(gid, targets); got != c.want {
			t.Errorf("%v: %s, want %s", c.leaders, got, c.want)
		}
	}
	// Every node does so in turn until nobody has to.
	now := leaders{}
	for gid := range shard.GID(9) {
		now[gid+1] = "a"
	}
	moves := 0
	for quiet := 0; quiet < 3; {
		for _, self := range []string{"a", "b", "c"} {
			gid, targets := uneven(self, now, all)
			if quiet++; len(targets) > 0 {
				now[gid], quiet = targets[0], 0
				moves++
			}
		}
	}
	if moves != 6 {
		t.Errorf("%d handed over until 9 groups were even, 6 are enough: %v", moves, now)
	}
}
