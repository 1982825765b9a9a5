package overload

import (
	"testing"
	"testing/synctest"
	"time"
)

// If this fails, the pipelines of clients that hang up are all parsed in vain, or newcomers wait for a crowd that has gone.
func TestNewcomersJoinOnlyACrowdThatHangsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		joinsAfter := func(lines ...[]string) bool {
			for _, words := range lines {
				w.do(directive{t, words})
			}
			<-time.After(timeout + time.Second/2)
			var ticket Ticket
			defer ticket.Leave()
			return w.gates.JoinCrowd(&ticket) && !w.gates.TryEnter(&ticket)
		}
		if joinsAfter([]string{"start", "patient", "clients=200", "cost=5"}) {
			t.Error("a newcomer waits although nobody hangs up")
		}
		if !joinsAfter([]string{"start", "impatient", "clients=600", "cost=5", "timeout=2000"}) {
			t.Error("a newcomer does not wait with those who hang up")
		}
		w.do(directive{t, []string{"stop", "impatient"}})
		<-time.After(2 * time.Second)
		if joinsAfter() {
			t.Error("a newcomer waits after they have gone")
		}
	})
}
