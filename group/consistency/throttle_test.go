package consistency

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// If this fails, comparing takes more of the disk or of a core than is written.
func TestThrottle(t *testing.T) {
	var a Throttle
	begun := time.Now()
	for range 4 { // two replicas share it
		a.Wait(t.Context(), readRate/20, 0, nil)
		a.Wait(t.Context(), 0, 50*time.Millisecond/idleFactor, nil)
	}
	if took := time.Since(begun); took < 350*time.Millisecond {
		t.Errorf("what costs 400 ms took %v", took)
	}
}

// What a comparison that was given up has booked keeps nobody else waiting.
func TestThrottleGivesBack(t *testing.T) {
	var a Throttle
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	a.Wait(ctx, 3600*readRate, 0, nil)
	ctx, cancel = context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if a.Wait(ctx, 1, 0, nil); ctx.Err() != nil {
		t.Error("the next one waits for what was given up")
	}
}

// Of the groups that share a node one is compared at a time.
func TestThrottleTakesTurns(t *testing.T) {
	var a Throttle
	if !a.acquire(t.Context()) {
		t.Fatal("nobody is there")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if a.acquire(ctx) {
		t.Fatal("two at once")
	}
	a.release()
	if !a.acquire(t.Context()) {
		t.Fatal("the turn did not come back")
	}
}

// A busy host or a slow disk must not keep replicas from ever being compared.
func TestSlowStepsEndBeforeTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups, stepsOfASpan = 3, 5
		var a Throttle
		begun := time.Now()
		for range groups * stepsOfASpan {
			a.Wait(t.Context(), hashStep, time.Second, nil)
		}
		if took := time.Since(begun); took >= hashTimeout {
			t.Errorf("the waits took %v, and a comparison is given up after %v", took, hashTimeout)
		}
	})
}
