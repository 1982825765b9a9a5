package traffic

import (
	"testing"
	"time"
)

func TestHourKeepsEachPointAtItsAge(t *testing.T) {
	var h hourHistory
	now := time.Unix(1_000_000, 0)
	run := func(seconds int, reads float64) {
		for range seconds {
			now = now.Add(time.Second)
			h.add(now, counts{Reads: reads}, &histogram{3: 1}, 1)
		}
	}
	run(4000, 5)
	run(10, 70)
	now = now.Add(30 * time.Second) // a stall
	h.add(now, counts{}, nil, 30)
	if len(h.points) != hourPoints || h.points[2].Rates.Reads != 0 || h.points[3].Rates.Reads != 70 || h.points[4].Rates.Reads != 5 {
		t.Errorf("%d points, the newest %v", len(h.points), h.points[:5])
	}
	if got := h.points[3].Latency[3]; got != 10 {
		t.Errorf("%d commands in a point, want 10", got)
	}
}
