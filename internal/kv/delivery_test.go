package kv

import (
	"math"
	"testing"

	"shardkv/internal/version"
)

func TestLargestDeliveryCountStays(t *testing.T) {
	for v, want := range map[version.Cluster]int64{version.V3: math.MinInt64, version.V4: math.MaxInt64} {
		for _, deliver := range []string{"xclaim k g c 0 1", "xautoclaim k g c 0 0", "xreadgroup group g c streams k 0"} {
			k := newKeyspace(t, v)
			k.do("xadd k 1 f v")
			k.do("xgroup create k g 0")
			k.do("xclaim k g c 0 1 force retrycount %d", math.MaxInt64)
			k.do("%s", deliver)
			if got := k.do("xpending k g - + 1").Items[0].Items[3].Int; got != want {
				t.Errorf("%s at version %d: the count is %d, want %d", deliver, v, got, want)
			}
		}
	}
}
