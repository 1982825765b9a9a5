package backup

import (
	"math/rand/v2"
	"slices"
	"testing"

	"shardkv/internal/shard"
)

// runAttempt plays one attempt in groups whose raises take so many ms. It returns how long each
// barrier stood after its raise was answered.
func runAttempt(t *testing.T, d *Delays, ms ...int64) (held []int64, whole bool) {
	var groups []shard.GID
	for i := range ms {
		groups = append(groups, shard.GID(i))
	}
	a := d.Begin(groups)
	held = make([]int64, len(ms))
	answerAt := map[shard.GID]int64{}
	standing := 0
	for now := int64(0); !a.Answered() || standing > 0; now++ {
		for gid, at := range answerAt {
			if at == now {
				a.Answer(gid, 1000*now)
			}
		}
		raise, lift := a.Next(1000 * now)
		standing += len(raise) - len(lift)
		for _, gid := range raise {
			answerAt[gid] = now + ms[gid]
		}
		for _, gid := range lift {
			held[gid] = now - answerAt[gid]
			if held[gid] < 0 || !a.Abandoned() && !a.Answered() {
				t.Fatalf("%v: group %d is lifted too early", ms, gid)
			}
		}
	}
	d.Learn(a)
	return held, !a.Abandoned()
}

func TestFastGroupsDoNotWaitForSlowOnes(t *testing.T) {
	for _, ms := range [][]int64{{2, 3, 300}, {2, 3, 300, 100, 40}, {2, 3, 900, 800}} {
		var d Delays
		for attempt := range 20 {
			held, whole := runAttempt(t, &d, ms...)
			if max(held[0], held[1]) > 15 || whole != (attempt > 0) {
				t.Fatalf("%v: attempt %d holds the groups for %v ms, and whole is %t", ms, attempt, held, whole)
			}
		}
	}
}

func TestStallsInTurnDoNotRaiseThePatience(t *testing.T) {
	var d Delays
	for round := range 30 {
		ms := []int64{2, 2, 2}
		ms[round%3] = 300
		if held, _ := runAttempt(t, &d, ms...); slices.Max(held) > 15 {
			t.Fatalf("round %d holds the groups for %v ms", round, held)
		}
		if _, whole := runAttempt(t, &d, 2, 2, 2); !whole {
			t.Fatalf("round %d has no cut after the stall", round)
		}
	}
}

func TestCutsComeWhileDelaysVaryWidely(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	var d Delays
	for missed, cuts := 0, 0; cuts < 20; {
		ms := make([]int64, 30)
		for i := range ms {
			ms[i] = 1 + rnd.Int64N(400)
		}
		missed++
		if _, whole := runAttempt(t, &d, ms...); whole {
			missed = 0
			cuts++
		}
		if missed > maxMisses {
			t.Fatalf("%d attempts in a row have failed", missed)
		}
	}
}
