package list

import (
	"shardkv/internal/kv"
	"shardkv/internal/kv/rank"
	"shardkv/internal/version"
)

// A long list gets a rank.Tree with its first hole, and keeps it.

// maxDenseLeaves bounds the part of a tree that one command builds. Upkeep builds the rest.
const maxDenseLeaves = 1 << 14

// Upkeep is that of lists.
var Upkeep = kv.Upkeep{
	Unindexed: func(header kv.Value) bool {
		head, tail := boundsOf(header.Data)
		return header.Len > rank.MaxUnindexed && tail-head != header.Len
	},
	Index: func(c *kv.Collection) bool { return List{c}.tree().Extend() },
}

func (l List) indexed() bool { return rank.Has(l.Collection) }

func (l List) tree() *rank.Tree {
	return rank.Of(l.Collection, func(r kv.Range, fn func(sub, value []byte) bool) {
		head, tail := l.bounds()
		l.Scan(r.Clip(listSub(head), listSub(tail)), fn)
	})
}

// indexBeforeHole builds the tree of a long list that has no hole yet, for which it reads no row.
func (l List) indexBeforeHole() {
	head, tail := l.bounds()
	if tail-head != l.Len || l.Len <= rank.MaxUnindexed || l.indexed() || l.Stage.Version < version.LargeCollections {
		return
	}
	t := l.tree()
	for at := head + rank.MaxLeaf; at < min(tail, head+maxDenseLeaves*rank.MaxLeaf); at += rank.MaxLeaf {
		t.SplitLast(listSub(at), rank.MaxLeaf)
	}
}

// discardOutside removes all but the indexes first to last, which exist.
func (l List) discardOutside(first, last int64) {
	position := func(index int64) (found int64) {
		l.between(l.nearerEnd(index, index), index, index, func(p int64, _ []byte) bool { found = p; return false })
		return found
	}
	head, tail := l.bounds()
	newHead, newTail := position(first), position(last)+1
	if l.indexed() {
		l.tree().RemovedRun(last+1, l.Len-1-last)
		l.tree().RemovedRun(0, first)
	}
	l.Discard(kv.Range{From: listSub(head), To: listSub(newHead)})
	l.Discard(kv.Range{From: listSub(newTail), To: listSub(tail)})
	l.Len = last - first + 1
	l.setBounds(newHead, newTail)
}
