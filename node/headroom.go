package node

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

const (
	// headroom is the least that the heap grows between two collections. A node's live heap is
	// often only some MiB, which Go would by default collect dozens of times a second.
	headroom = 64 << 20
	// minHeap is the runtime's smallest heap goal, which it also multiplies by the percentage.
	minHeap = 4 << 20
)

// keepHeadroom tunes the collector for the rest of the process, unless GOGC is set.
// The runtime still collects sooner when the memory limit requires it.
var keepHeadroom = sync.OnceFunc(func() {
	if os.Getenv("GOGC") == "" {
		tuneCollector(0)
	}
})

// tuneCollector sets the percentage now and after every collection. A timer would leave the
// percentage of a small heap in force while a burst makes the heap large.
func tuneCollector(current int) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"}}
	metrics.Read(samples)
	var live uint64
	for _, s := range samples {
		live += s.Value.Uint64()
	}
	percent := gcPercent(live)
	if percent != current {
		debug.SetGCPercent(percent)
	}
	runtime.AddCleanup(new(*byte), tuneCollector, percent)
}

// gcPercent returns the GOGC that lets a heap of so many live bytes double, or grow by the headroom.
func gcPercent(live uint64) int {
	return int(max(100, 100*headroom/max(live, minHeap)))
}
