package txn

import (
	"errors"
	"testing"
)

// If this fails, a contended transaction whose shards keep moving queues from the back again and
// again, until its client's time is up.
func TestTurnLostToAMoveGivesPriority(t *testing.T) {
	moved := errors.New("the shard has moved")
	priorityAfter := func(failures ...error) int64 {
		plan := Plan{Began: 7, Now: func() int64 { return 0 }}
		for _, err := range failures {
			plan = plan.After(err, 0)
		}
		return (&Attempt{plan: plan}).priority()
	}
	if got := priorityAfter(ErrBusy, moved, ErrBusy); got != 7 {
		t.Errorf("after a lost turn, the priority is %d", got)
	}
	if got := priorityAfter(moved, moved, ErrBusy); got != 0 {
		t.Errorf("one that has never queued has the priority %d", got)
	}
}
