package supervisor

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"shardkv/internal/shard"
)

func TestStartOfChain(t *testing.T) {
	leaders := map[shard.GID]string{0: "d", 1: "a", 2: "a", 3: "b", 4: "c"}
	voters := map[shard.GID][]string{1: {"a", "b"}, 2: {"a", "c"}, 3: {"b", "c"}, 4: {"c", "d"}}
	start := func(self string) string {
		gid, target := startOfChain(self, leaders, func(gid shard.GID) []string { return voters[gid] })
		return fmt.Sprintf("%d %s", gid, target)
	}
	if got := start("a"); got != "2 c" {
		t.Errorf("a hands over %q, which is not the shortest way to d", got)
	}
	if got := start("c"); got != "0 " {
		t.Errorf("c has just its share, and hands over %q", got)
	}
	voters[4] = []string{"c"}
	if got := start("a"); got != "0 " {
		t.Errorf("d votes nowhere, and a hands over %q", got)
	}
}

// If this fails, one host of a large cluster leads two groups for good, and another none.
func TestEveryHostGetsItsLeader(t *testing.T) {
	const roundLimit = 12
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		size := []int{6, 9, 12, 24}[seed%4]
		host := func(i int) string { return fmt.Sprint("h", i%size) }
		offset := 2 + r.IntN(size-2)
		voters := func(gid shard.GID) []string {
			return []string{host(int(gid)), host(int(gid) + 1), host(int(gid) + offset)}
		}
		leaders := map[shard.GID]string{}
		for gid := range shard.GID(size) {
			leaders[gid+1] = voters(gid + 1)[r.IntN(3)]
		}
		order := r.Perm(size)
		chains := map[string]int{}
		for round := 0; len(groupsByLeader(leaders)) < size; round++ {
			if round == roundLimit {
				t.Fatalf("seed %d: the leaders are still %v", seed, groupsByLeader(leaders))
			}
			var seen map[shard.GID]string
			for turn, i := range order {
				if turn%3 == 0 { // Some nodes act at the same moment.
					seen = maps.Clone(leaders)
				}
				self := host(i)
				if gid, targets := uneven(self, seen, voters); len(targets) > 0 {
					leaders[gid] = targets[r.IntN(len(targets))]
				} else if gid, target := startOfChain(self, seen, voters); target != "" && chains[self] < maxChains {
					leaders[gid] = target
					chains[self]++
				}
			}
		}
	}
}
