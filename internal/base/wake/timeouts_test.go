package wake

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// If this fails, a call is given up too soon or too late, or each has a timer of its own.
func TestTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const least, most, calls = 15 * time.Millisecond, 20 * time.Millisecond, 50
		var l Timeouts
		made := map[context.Context]bool{}
		for range calls {
			ctx := l.Context(t.Context(), least, most)
			made[ctx] = true
			if end, _ := ctx.Deadline(); time.Until(end) < least || time.Until(end) > most {
				t.Fatalf("a context ends in %v", time.Until(end))
			}
			<-time.After(time.Millisecond)
		}
		if len(made) != calls/5 {
			t.Errorf("%d contexts for %d calls, one a millisecond", len(made), calls)
		}
	})
}
