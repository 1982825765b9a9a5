package store

import (
	"testing"
	"time"
)

// A sample is reused only if it showed plenty, briefly, and for few bytes.
func TestSpaceSample(t *testing.T) {
	t.Parallel()
	const reserve = 64 << 20
	now := time.Now()
	for _, c := range []struct {
		free        int64
		used, bytes int64
		age         time.Duration
		want        bool
	}{
		{2 * reserve, 0, sampleBytes, sampleAge - 1, true},
		{2*reserve - 1, 0, 1, 0, false},
		{2 * reserve, 0, sampleBytes + 1, 0, false},
		{2 * reserve, sampleBytes - 9, 10, 0, false},
		{2 * reserve, 0, 1, sampleAge, false},
	} {
		l := spaceSample{at: now.Add(-c.age), free: c.free, used: c.used}
		if l.covers(reserve, c.bytes, now) != c.want {
			t.Errorf("%+v: want %v", c, c.want)
		}
	}
	if (spaceSample{}).covers(minReserve, 0, now) {
		t.Error("what was never looked at is believed")
	}
}
