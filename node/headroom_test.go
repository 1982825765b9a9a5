package node

import (
	"runtime"
	"runtime/metrics"
	"testing"
)

func TestGCPercent(t *testing.T) {
	for live, want := range map[uint64]int{0: 1600, 16 << 20: 400, 64 << 20: 100, 1 << 30: 100} {
		if got := gcPercent(live); got != want {
			t.Errorf("%d MiB live: %d %%, want %d", live>>20, got, want)
		}
	}
}

// A percentage that stayed as it was for a small heap would let a large one grow seventeenfold.
func TestHeadroomFollowsTheHeap(t *testing.T) {
	runtime.GC()
	tuneCollector(0)
	burst := make([]byte, 2*headroom)
	defer runtime.KeepAlive(burst)
	percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	for range 1000 { // Cleanups run in the background.
		runtime.GC()
		metrics.Read(percent)
		if percent[0].Value.Uint64() == 100 {
			return
		}
	}
	t.Errorf("a large heap grows by %d %%", percent[0].Value.Uint64())
}
