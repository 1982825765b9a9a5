package zset

import (
	"bytes"
	"encoding/binary"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// A removed row leaves a tombstone that scans step over until the store compacts
// it. So a sorted set's header lists gaps: ranges of the score index without rows,
// which scans skip. A lower bound alone would serve a delay queue, but not one with
// several priorities or with a member that stays at its head.
//
// These limits decide what an entry writes, so they are part of the log's format.
const (
	maxGaps = 6
	// Finding a gap takes two scans, so one removal in gapSampling does it, and none
	// of a set's first gapSampling.
	gapSampling = 32
	// The ends of a gap are cut to minGapKey bytes, unless nearby rows share those.
	minGapKey = 32
)

type gap struct{ from, to []byte } // to is excluded

func (g gap) empty() bool { return bytes.Compare(g.from, g.to) >= 0 }

func (g gap) contains(sub []byte) bool { return kv.Range{From: g.from, To: g.to}.Contains(sub) }

// width is the distance between the score codes of the ends.
func (g gap) width() uint64 { return readCode(g.to[1:]) - readCode(g.from[1:]) }

// gaps decodes the metadata: the number of removals, and the gaps in ascending order.
func (z zset) gaps(room []gap) (removals uint64, gaps []gap) {
	if len(z.Data) == 0 {
		return 0, room
	}
	r := wire.NewReader(z.Data)
	for removals = r.Uvarint(); r.Len() > 0 && r.Err() == nil; {
		g := gap{r.Bytes(), r.Bytes()}
		if z.TooShort(g.from, 1) || z.TooShort(g.to, 1) {
			break
		}
		room = append(room, g)
	}
	return removals, room
}

func (z zset) setGaps(removals uint64, gaps []gap) {
	meta := binary.AppendUvarint(make([]byte, 0, len(z.Data)+1), removals)
	for _, g := range gaps {
		meta = wire.AppendBytes(wire.AppendBytes(meta, g.from), g.to)
	}
	z.SetData(meta)
}

// scanIndex is scan over the parts of r that are not in a gap. r has both bounds.
func (z zset) scanIndex(r kv.Range, fn func(sub, value []byte) bool) {
	_, gaps := z.gaps(make([]gap, 0, maxGaps))
	for n, more := 0, true; n <= len(gaps) && more; n++ {
		i, part := n, r
		if r.Reverse {
			i = len(gaps) - n
		}
		if i > 0 && bytes.Compare(gaps[i-1].to, r.From) > 0 {
			part.From = gaps[i-1].to
		}
		if i < len(gaps) && bytes.Compare(gaps[i].from, r.To) < 0 {
			part.To = gaps[i].from
		}
		z.Scan(part, func(sub, value []byte) bool {
			more = fn(sub, value)
			return more
		})
	}
}

// noteInserted splits the gap that a new row lies in, if any.
func (z zset) noteInserted(sub []byte) {
	removals, gaps := z.gaps(make([]gap, 0, maxGaps+1))
	for i, g := range gaps {
		if g.contains(sub) {
			n := max(gapKeyLen(sub, g.from), gapKeyLen(sub, g.to))
			gaps = slices.Replace(gaps, i, i+1, gap{g.from, sub[:min(n, len(sub))]}, gap{keyAbove(sub, n), g.to})
			z.setGaps(removals, evictGap(slices.DeleteFunc(gaps, gap.empty), -1))
			return
		}
	}
}

// noteRemoved counts n adjacent removals, up to the row sub, and now and then records
// their gap. The sample is hashed so that no periodic workload escapes it.
func (z zset) noteRemoved(sub []byte, n int) {
	removals, gaps := z.gaps(make([]gap, 0, maxGaps+1))
	if removals += uint64(n); removals > gapSampling && kv.Mix(removals)%gapSampling < uint64(n) {
		gaps = mergeGap(gaps, z.gapAround(sub, gaps))
	}
	z.setGaps(removals, gaps)
}

// gapAround returns the gap between the neighbours of a removed row. Above the last
// row it covers only known tombstones, or each appended member would split it.
func (z zset) gapAround(sub []byte, known []gap) gap {
	g := gap{allScores.From, keyAbove(sub, minGapKey)}
	if n := len(known); n > 0 && bytes.Compare(known[n-1].to, g.to) > 0 {
		g.to = known[n-1].to
	}
	z.scanIndex(kv.Range{From: allScores.From, To: sub, Reverse: true, Hint: 1}, func(below, _ []byte) bool {
		g.from = keyAbove(below, gapKeyLen(below, sub))
		return false
	})
	z.scanIndex(kv.Range{From: sub, To: allScores.To, Hint: 1}, func(above, _ []byte) bool {
		g.to = bytes.Clone(above[:min(gapKeyLen(above, sub), len(above))])
		return false
	})
	return g
}

// mergeGap adds g, joined with the gaps that it touches.
func mergeGap(gaps []gap, g gap) []gap {
	first := 0
	for first < len(gaps) && bytes.Compare(gaps[first].to, g.from) < 0 {
		first++
	}
	end := first
	for ; end < len(gaps) && bytes.Compare(gaps[end].from, g.to) <= 0; end++ {
		g.from = slices.MinFunc([][]byte{g.from, gaps[end].from}, bytes.Compare)
		g.to = slices.MaxFunc([][]byte{g.to, gaps[end].to}, bytes.Compare)
	}
	return evictGap(slices.Replace(gaps, first, end, g), first)
}

// evictGap drops the narrowest gap if there are too many. It spares the one at
// keep and the outer two, which scans from the ends meet first.
func evictGap(gaps []gap, keep int) []gap {
	if len(gaps) <= maxGaps {
		return gaps
	}
	victim := -1
	for i := 1; i < len(gaps)-1; i++ {
		if i != keep && (victim < 0 || gaps[i].width() < gaps[victim].width()) {
			victim = i
		}
	}
	return slices.Delete(gaps, victim, victim+1)
}

// gapKeyLen returns a length at which two subkeys differ by a margin.
func gapKeyLen(a, b []byte) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return max(n+8, minGapKey)
}

// keyAbove returns the least key of up to n bytes that is above sub.
func keyAbove(sub []byte, n int) []byte {
	if len(sub) < n {
		return kv.Range{}.After(sub).From
	}
	return prefixEnd(sub[:n])
}
