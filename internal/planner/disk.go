package planner

// leastMinFree is the lowest storage.min_free that a node applies. It is also what the
// receiver of a snapshot keeps free.
const leastMinFree = 448 << 20

func (h *host) minFree() int64 { return max(h.MinFree, leastMinFree) }

// lowWatermark is the free space below which a disk is about to be short.
func (h *host) lowWatermark() int64 { return h.minFree() * 3 / 2 }
