package topology

import (
	"testing"
	"testing/synctest"
	"time"
)

// If this fails, the lead keeps returning to a host that fails again, or stays away from a sound one.
func TestProbation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := Node{Answers: true}
		expect := func(want time.Duration) {
			t.Helper()
			start := time.Now()
			for !n.Steady() {
				<-time.After(time.Second)
			}
			if got := time.Since(start); got != want {
				t.Errorf("the node is steady after %v, want %v", got, want)
			}
		}
		failFor := func(polls int) {
			for range polls {
				<-time.After(pollEvery)
				n.failures.note(time.Now())
			}
		}
		expect(0)
		failFor(600)
		expect(5 * time.Second)
		for _, seconds := range []time.Duration{30, 60, 120, 240, 480, 480} {
			failFor(1)
			expect(seconds * time.Second)
		}
		<-time.After(forgiveAfter)
		failFor(3)
		expect(5 * time.Second)
	})
}
