package admin

import (
	"context"
	"testing"
	"time"
)

// A replica that hangs while it pins leaves the others time to be compared, and a node that
// hangs leaves status the time to fetch the newest config.
func TestFirstPartLeavesTime(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, share := range []float64{0.25, gatherShare} {
		first, stop := firstPart(ctx, share)
		defer stop()
		most := time.Duration(share * float64(time.Minute))
		end, ok := first.Deadline()
		if left := time.Until(end); !ok || left <= 0 || left > most {
			t.Errorf("the first of two steps may take %v of a minute, want at most %v", left, most)
		}
	}
	bare, stop := firstPart(context.Background(), gatherShare)
	defer stop()
	if _, ok := bare.Deadline(); ok || bare.Err() != nil {
		t.Error("a bound came from nowhere")
	}
}
