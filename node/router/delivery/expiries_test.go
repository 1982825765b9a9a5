package delivery

import (
	"context"
	"testing"
	"time"
)

func TestOnlyASlightlyEarlierExpiryIsShared(t *testing.T) {
	at := time.Now().Add(time.Hour)
	for _, c := range []struct {
		ctx    context.Context
		later  time.Duration
		shared bool
	}{
		{t.Context(), time.Second, true},
		{t.Context(), time.Minute, false},
		{t.Context(), -time.Nanosecond, false},
		{context.Background(), 0, false},
	} {
		var e expiries
		first := e.with(t.Context(), at)
		if shared := e.with(c.ctx, at.Add(c.later)) == first; shared != c.shared {
			t.Errorf("%v later: shared is %v", c.later, shared)
		}
	}
}

func TestExpiriesAllocateNothing(t *testing.T) {
	var e expiries
	if n := testing.AllocsPerRun(100, func() { e.with(t.Context(), time.Now().Add(time.Hour)) }); n > 0 {
		t.Errorf("%v allocations for each message", n)
	}
}
