package slowlog

import (
	"testing"
	"time"
)

func TestTheSlowestOutlastTheRing(t *testing.T) {
	l, start := New(), time.Unix(6000, 0)
	l.Add(Call{Time: start, Duration: time.Second}, "KEYS", [][]byte{[]byte("*")})
	if got := l.WithSlowest(start); len(got) != 1 {
		t.Errorf("one command is listed as %v", got)
	}
	for range 1000 {
		l.Add(Call{Time: start, Duration: 11 * time.Millisecond}, "GET", nil)
	}
	got := l.WithSlowest(start.Add(59 * time.Minute))
	if len(got) != defaultCapacity+entriesPerMinute || string(got[defaultCapacity].Words[0]) != "KEYS" {
		t.Errorf("after a flood: %d entries", len(got))
	}
	if got := l.WithSlowest(start.Add(time.Hour)); len(got) != defaultCapacity {
		t.Errorf("after an hour: %d entries", len(got))
	}
	l.Reset()
	if got := l.WithSlowest(start); len(got) != 0 {
		t.Errorf("after a reset: %d entries", len(got))
	}
}
