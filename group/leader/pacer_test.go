package leader

import (
	"math"
	"testing"
	"time"
)

func TestFarExpiry(t *testing.T) {
	for _, ms := range []int64{12e12, math.MaxInt64 - 1e12, math.MaxInt64} {
		if d := lookAhead(ms); d != time.Hour {
			t.Errorf("due in %d ms: looks again after %v", ms, d)
		}
	}
	if d := lookAhead(-5); d > 0 {
		t.Errorf("overdue: %v", d)
	}
}
