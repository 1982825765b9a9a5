package zset

import (
	"bytes"
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/kv/dict"
	"shardkv/internal/kv/rank"
)

// Check is the kv.Check of sorted sets. It compares the dict with the score index by sums of
// hashes, which saves a lookup for each member.
func Check(c *kv.Collection, rows kv.Rows) bool {
	z := zset{dict.Dict{Collection: c}}
	members := dict.Checker{Dict: z.Dict}
	_, gaps := z.gaps(nil)
	var inDict, inIndex uint64
	for sub, value := range rows {
		switch sub[0] {
		case rank.NodeRow:
		case scoreRow:
			hidden := slices.ContainsFunc(gaps, func(g gap) bool { return g.contains(sub) })
			if hidden || !hasScore(sub) {
				return false
			}
			e := scoredOf(rowSortKey(sub, value))
			if want, _ := e.row(); !bytes.Equal(sub, want) {
				return false
			}
			inIndex += e.hash()
		default:
			if name, isEntry := members.Row(sub); isEntry {
				inDict += scored{name, readScore(value)}.hash()
			}
		}
	}
	return members.Whole() && inDict == inIndex && (!z.indexed() || z.tree().Whole())
}

// hasScore says whether a subkey of the score index holds a number.
func hasScore(sub []byte) bool { return len(sub) >= memberOffset && !math.IsNaN(readScore(sub[1:])) }

func (e scored) hash() uint64 { return kv.Mix(kv.Hash48(e.member) + scoreCode(e.score)) }
