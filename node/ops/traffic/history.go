package traffic

import (
	"math"
	"math/bits"
	"slices"
	"time"

	"shardkv/node/api"
)

const historySeconds = 300

// Latencies are counted in units of 4 µs, in four buckets per power of two. The
// last bucket ends at 33 s.
const (
	latencyUnit    = 4 * time.Microsecond
	latencyBuckets = 88
)

func latencyBucket(d time.Duration) int {
	units := uint64(max(d, 0) / latencyUnit)
	shift := max(bits.Len64(units)-3, 0)
	return min(4*shift+int(units>>shift), latencyBuckets-1)
}

// bucketStart returns the lowest latency of a bucket, in seconds.
func bucketStart(i int) float64 {
	shift := max(i/4-1, 0)
	return (time.Duration(i-4*shift) << shift * latencyUnit).Seconds()
}

type histogram [latencyBuckets]uint32

// quantile interpolates within a bucket. It returns seconds, and 0 for no commands.
func (h *histogram) quantile(q float64) float64 {
	var rank float64
	for _, n := range h {
		rank += q * float64(n)
	}
	for i, n := range h {
		if n > 0 && rank <= float64(n) {
			seconds := bucketStart(i) + (bucketStart(i+1)-bucketStart(i))*rank/float64(n)
			return math.Round(seconds*1e6) / 1e6
		}
		rank -= float64(n)
	}
	return 0
}

// second is one point of a node's history. It is never changed.
type second struct {
	Rates   counts
	Latency *histogram // nil without commands
}

// remember adds the open interval to the history: several times if the process
// was stalled, so that a point's index remains its age. t.mu is held.
func (t *Tracker) remember(now time.Time, total counts, seconds float64) {
	point := second{Rates: total.per(seconds)}
	for i := range t.latency {
		if n := t.latency[i].Swap(0); n > 0 {
			if point.Latency == nil {
				point.Latency = new(histogram)
			}
			point.Latency[i] = n
		}
	}
	t.hour.add(now, total, point.Latency, seconds)
	for range min(max(int(math.Round(seconds)), 1), historySeconds) {
		t.history = slices.Insert(t.history[:min(len(t.history), historySeconds-1)], 0, point)
	}
}

// mergeHistories aligns points by their age, so clocks need not agree. The
// result begins with the oldest.
func mergeHistories(reports []report, now time.Time, step time.Duration) []api.TrafficPoint {
	length := 0
	for _, r := range reports {
		length = max(length, len(r.History))
	}
	points := make([]api.TrafficPoint, length)
	for age := range points {
		var rates counts
		var latency histogram
		nodes := 0
		for _, r := range reports {
			if age < len(r.History) {
				rates = rates.plus(r.History[age].Rates)
				nodes++
				latency.add(r.History[age].Latency)
			}
		}
		points[age] = api.TrafficPoint{
			Time: now.Add(-time.Duration(age) * step).Unix(), Nodes: nodes,
			Rates: rates.rounded(), P50: latency.quantile(0.5), P99: latency.quantile(0.99),
		}
	}
	slices.Reverse(points)
	return points
}

func (h *histogram) add(other *histogram) {
	if other == nil {
		return
	}
	for i, n := range other {
		h[i] += n
	}
}
