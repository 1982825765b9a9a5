package slowdisk

import (
	"slices"
	"time"
)

const (
	// windowSamples is how many samples are kept, one for each second with a sync.
	windowSamples = 10
	// outliers is how many of them are ignored at either end.
	outliers = 2
	// margin is the least difference that is worth an election.
	margin = 50 * time.Millisecond
)

// window holds the newest durations of syncs, oldest first.
type window []time.Duration

func (w window) add(d time.Duration) window {
	return append(w[max(0, len(w)+1-windowSamples):], d)
}

// low returns what nearly all samples reach; 0 until the window is full.
func (w window) low() time.Duration {
	if len(w) < windowSamples {
		return 0
	}
	return slices.Sorted(slices.Values(w))[outliers]
}

// high returns what few samples exceed; 0 if there are too few to tell.
func (w window) high() time.Duration {
	if len(w) <= outliers {
		return 0
	}
	return slices.Sorted(slices.Values(w))[len(w)-1-outliers]
}

// worst returns the high value, or the newest sample if that is higher.
func (w window) worst() time.Duration {
	if len(w) == 0 {
		return 0
	}
	return max(w[len(w)-1], w.high())
}

// faster returns the nodes whose disks are clearly faster, if they are at least half of the others,
// whose high values are given. A disk becomes slow by its low value, so that disks that slow down
// together are not told apart. It stays slow by its high value, so that the result does not flap.
func (w window) faster(others map[string]time.Duration, wasSlow bool) (nodes []string) {
	own := w.low()
	if wasSlow {
		own = w.high()
	}
	for node, other := range others {
		if other > 0 && own > other+other/4+margin {
			nodes = append(nodes, node)
		}
	}
	if 2*len(nodes) < len(others) {
		return nil
	}
	return nodes
}
