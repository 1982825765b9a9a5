package introspect

import "testing"

func TestPercentilesLieInTheirBuckets(t *testing.T) {
	var l latencies
	l.add(1, 0)
	l.add(97, 128)
	l.add(2, 5000)
	counts := l.cumulative()
	if counts[0] != 1 || counts[6] != 1 || counts[7] != 98 || l.calls() != 100 {
		t.Errorf("counts: %v", counts)
	}
	if p50, p99 := percentile(counts, 50), percentile(counts, 99); p50 <= 64 || p50 > 128 || p99 <= 4096 || p99 > 8192 {
		t.Errorf("p50 %v, p99 %v", p50, p99)
	}
}
