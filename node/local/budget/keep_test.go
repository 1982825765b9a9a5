package budget

import (
	"testing"
	"testing/synctest"
	"time"
)

// If this fails, a client that never reads keeps the room for unread replies for ever.
func TestStalledClientMakesRoomForABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("client_output", 16*mib)
		large, small := &client{since: time.Now()}, &client{since: time.Now()}
		hold(t, p, large, 9*mib)
		hold(t, p, small, mib)
		<-time.After(time.Hour)
		l := p.Lease(nil)
		if large.evicted.Load() || l.TryKeep(mib, 0) {
			t.Fatal("a client was evicted before its memory was needed")
		}
		<-time.After(2 * sweepEvery)
		if !l.TryKeep(mib, 0) || !large.evicted.Load() || small.evicted.Load() {
			t.Errorf("the large client alone should be evicted: %+v", p.Stats())
		}
	})
}

func TestOverdrawnRequestLeavesRoomForItsBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := hold(t, NewPool("client_output", 16*mib), nil, 20*mib)
		if !l.TryKeep(9*mib, 0) || l.TryKeep(2*mib, 9*mib) {
			t.Errorf("the lease has %d MiB, want 29", l.Held()/mib)
		}
	})
}
