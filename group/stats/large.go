package stats

import (
	"cmp"
	"maps"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/store"
)

const (
	// minExtent is how many bytes must lie together for their key to count as large.
	minExtent = 16 << 10
	// maxCandidates leaves room for keys that were deleted, and whose rows are still on disk.
	maxCandidates = 4096
)

// position is where a walk finds a key.
type position struct {
	shard shard.ID
	hash  uint64
}

// largeKeyCandidates returns the positions that have the most bytes in the store, largest first.
// A sample of keys would miss a large one, but its rows lie together and so show in the store's index.
func largeKeyCandidates(view *machine.View, rows *store.View) []position {
	sizes := map[position]int{}
	largest := func() []position {
		all := slices.SortedFunc(maps.Keys(sizes), func(a, b position) int { return cmp.Compare(sizes[b], sizes[a]) })
		for _, p := range all[min(len(all), maxCandidates):] {
			delete(sizes, p)
		}
		return all[:len(sizes)]
	}
	var current position
	var extent int
	endExtent := func() {
		if extent >= minExtent {
			sizes[current] += extent
		}
		if len(sizes) > 4*maxCandidates {
			largest()
		}
		extent = 0
	}
	rows.Extents(func(row []byte, bytes int) {
		s, hash, ok := view.PositionOf(row)
		if !ok {
			return
		}
		if p := (position{s, hash}); p != current {
			endExtent()
			current = p
		}
		extent += bytes
	})
	endExtent()
	return largest()
}
