package zset

import (
	"bytes"

	"shardkv/internal/kv"
	"shardkv/internal/kv/dict"
	"shardkv/internal/kv/rank"
	"shardkv/internal/version"
)

// A large set has a rank.Tree over its score index. The tree counts rows, whose order is that of
// the members except within ties. So it is asked only about bounds outside ties.

// Upkeep is that of sorted sets. The dict's rows of a discarded member stay as long as its row of the index.
var Upkeep = kv.Upkeep{
	Unindexed: func(header kv.Value) bool { return header.Len > rank.MaxUnindexed },
	Index:     func(c *kv.Collection) bool { return zset{dict.Dict{Collection: c}}.tree().Extend() },
	Stale:     isStale,
	Purge:     purgeEntry,
}

func (z zset) indexed() bool { return rank.Has(z.Collection) }

func (z zset) tree() *rank.Tree {
	return rank.Of(z.Collection, func(r kv.Range, fn func(sub, value []byte) bool) {
		z.scanIndex(r.Clip(allScores.From, allScores.To), fn)
	})
}

// beginIndex gives a set that has just outgrown one leaf its tree. Larger ones are left to upkeep.
func (z zset) beginIndex() {
	if z.Len > rank.MaxLeaf && z.Len <= 2*rank.MaxLeaf && !z.indexed() && z.Stage.Version >= version.LargeCollections {
		z.tree().Extend()
	}
}

// countKeys counts the members whose sort keys are in a range.
func (z zset) countKeys(from, to []byte) int64 {
	if bytes.Compare(from, to) >= 0 {
		return 0
	}
	rows := kv.Range{From: from[:min(len(from), tieLen)], To: to[:min(len(to), tieLen)]}
	n := z.walkCount(keysBetween(rows.To, to, false)) - z.walkCount(keysBetween(rows.From, from, false))
	if bytes.Equal(from, allScores.From) {
		rows.From = nil
	}
	if bytes.Equal(to, allScores.To) {
		rows.To = nil
	}
	return n + z.tree().Count(rows.From, rows.To)
}

func (z zset) walkCount(w window) (n int64) {
	if bytes.Compare(w.From, w.To) < 0 {
		z.visit(w, func(scored) bool { n++; return true })
	}
	return n
}

// seek returns a window with the same members that skips few.
func (z zset) seek(w window) window {
	near, end := w.From, allScores.From
	if w.Reverse {
		near, end = w.To, allScores.To
	}
	if w.skip <= rank.MaxLeaf || len(near) > tieLen || !z.indexed() {
		return w
	}
	t, outside := z.tree(), int64(0) // members before the window's start
	if !bytes.Equal(near, end) {
		if t.Find(near).Count > 2*rank.MaxLeaf { // counting could take longer than skipping
			return w
		} else if w.Reverse {
			outside = z.Len - t.Count(nil, near)
		} else {
			outside = t.Count(nil, near)
		}
	}
	first := outside + w.skip
	if first >= z.Len {
		return window{}
	} else if w.Reverse {
		first = z.Len - 1 - first
	}
	moved := w
	moved.Range, moved.skip = t.Narrow(w.Range, first)
	switch { // a bound within ties goes back to their edge
	case !w.Reverse && len(moved.From) > tieLen:
		edge := moved.From[:tieLen]
		moved.From, moved.skip = edge, moved.skip+t.Count(edge, moved.From)
	case w.Reverse && len(moved.To) > tieLen:
		edge := prefixEnd(moved.To[:tieLen])
		moved.To, moved.skip = edge, moved.skip+t.Count(moved.To, edge)
	}
	if moved.skip >= w.skip {
		return w
	}
	return moved
}

// discard removes the n members of a window by discarding their rows of the score index.
// Ties at either end are removed one by one.
func (z zset) discard(w window, n int64) {
	first := w.skip + z.count(keysBetween(allScores.From, w.From, false))
	if w.Reverse {
		first = z.Len - w.skip - n // only windows of ranks are reversed here
	}
	keys := kv.Range{From: z.keyAt(first), To: kv.Range{}.After(z.keyAt(first + n - 1)).From}
	rows := kv.Range{From: keys.From, To: keys.To[:min(len(keys.To), tieLen)]}
	if len(keys.From) > tieLen {
		rows.From = prefixEnd(keys.From[:tieLen])
	}
	if z.Stage.Failed() || bytes.Compare(rows.From, rows.To) >= 0 {
		z.removeRun(z.members(w)...)
		return
	}
	for _, ties := range []window{keysBetween(keys.From, rows.From, false), keysBetween(rows.To, keys.To, false)} {
		members := z.members(ties)
		z.removeRun(members...)
		n -= int64(len(members))
	}
	if z.indexed() {
		z.tree().RemovedRun(first, n)
	}
	z.Discard(rows)
	z.Len -= n
	removals, gaps := z.gaps(make([]gap, 0, maxGaps+1))
	z.setGaps(removals, mergeGap(gaps, gap{rows.From, rows.To}))
}

// keyAt returns the sort key of the member with a rank.
func (z zset) keyAt(index int64) []byte {
	w, key := fromEnd(z.Len-1-index < index, 1), allScores.From
	w.skip = min(index, z.Len-1-index)
	z.visit(w, func(e scored) bool { key = e.key(); return false })
	return key
}

// isStale says whether a row of the dict is that of a discarded member.
func isStale(c *kv.Collection, sub, value []byte) bool {
	entry, ok := dict.Dict{Collection: c}.StoredEntry(sub, value)
	if !ok {
		return false
	}
	row, _ := scored{entry.Name, readScore(entry.Value)}.row()
	if !c.InDiscarded(row) {
		return false
	}
	_, added := c.Get(row)
	return !added
}

func purgeEntry(c *kv.Collection, sub, value []byte) {
	if c.TooShort(sub, memberOffset) {
		return
	}
	dict.Dict{Collection: c}.Drop(scoredOf(rowSortKey(sub, value)).member, sub[1:memberOffset])
	c.Len++ // it was counted out when it was discarded
}

// purgeStale makes way for a new member, of which a discarded one may have left rows.
func (z zset) purgeStale(member []byte) {
	if !z.HasDiscarded() {
		return
	}
	if code, ok := z.GetStored(dict.EntrySub(member)); ok {
		z.Purge(scored{member, readScore(code)}.row())
	}
}
