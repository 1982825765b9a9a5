package node

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"shardkv/internal/base/wake"
)

const (
	// scavengeInterval is how often a node looks whether it may give memory back.
	scavengeInterval = 10 * time.Second
	// idleAllocs: a node that has allocated fewer bytes since the last look has
	// little to do.
	idleAllocs = 16 << 20
	// minSlack: fewer bytes are not worth a collection.
	minSlack = 64 << 20
)

// heap is what the runtime says of itself, in bytes.
type heap struct {
	allocated uint64 // since the process began
	slack     uint64 // garbage, and free memory that the system could have
}

func readHeap() heap {
	s := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(s)
	live, held := s[1].Value.Uint64(), s[2].Value.Uint64()+s[3].Value.Uint64()
	return heap{s[0].Value.Uint64(), held - min(live, held)}
}

// shouldScavenge says whether little has happened since before, and much is held all the same.
func (h heap) shouldScavenge(before heap) bool {
	return h.allocated-before.allocated < idleAllocs && h.slack > minSlack
}

// giveBack returns the memory of a burst to the system soon after it. The
// collector by itself leaves the heap at twice what is in use until more is
// allocated, or for two minutes.
func giveBack(ctx context.Context) {
	for before := readHeap(); wake.Sleep(ctx, scavengeInterval); {
		now := readHeap()
		if now.shouldScavenge(before) {
			debug.FreeOSMemory()
		}
		before = now
	}
}
