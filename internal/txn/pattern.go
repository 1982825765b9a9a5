package txn

import (
	"maps"
	"slices"
	"strings"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// maxMatchWork bounds the bytes that are compared for one key. Beyond it, only the pattern's prefix
// counts. Like the rules of package glob, it is part of the log's format.
const maxMatchWork = 16 << 10

// patterns are ops whose keys have a pattern of KEYS for a name.
type patterns []Op

// prefixOf returns the bytes with which every match of a pattern begins.
func prefixOf(pattern string) string {
	if end := strings.IndexAny(pattern, `*?[\`); end >= 0 {
		return pattern[:end]
	}
	return pattern
}

// match returns the index of a pattern that covers a key, or -1.
func (ps patterns) match(key kv.Key) int {
	for i := range ps {
		p := ps[i].Key
		if p.DB != key.DB || !strings.HasPrefix(key.Name, prefixOf(p.Name)) {
			continue
		}
		if len(p.Name)*len(key.Name) > maxMatchWork || glob.Match([]byte(p.Name), []byte(key.Name), false) {
			return i
		}
	}
	return -1
}

func (ps patterns) cover(key kv.Key) bool { return ps.match(key) >= 0 }

// include says whether one of the patterns certainly covers all that another does.
func (ps patterns) include(other kv.Key) bool {
	return slices.ContainsFunc(ps, func(p Op) bool {
		prefix := prefixOf(p.Key.Name)
		return p.Key == other || p.Key.DB == other.DB && p.Key.Name == prefix+"*" && strings.HasPrefix(prefixOf(other.Name), prefix)
	})
}

// overlap says whether one of the patterns may have a match in common with another.
func (ps patterns) overlap(other kv.Key) bool {
	return slices.ContainsFunc(ps, func(p Op) bool {
		a, b := prefixOf(p.Key.Name), prefixOf(other.Name)
		return p.Key.DB == other.DB && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a))
	})
}

// patternHolders is Holders for the holds of patterns.
func (t *Table) patternHolders(key kv.Key, yield func(*Record, int) bool) {
	for _, rec := range t.OfShard(t.keys.Of([]byte(key.Name))) {
		if rec.Link != PatternHold {
			continue
		}
		if i := patterns(rec.Ops).match(key); i >= 0 && !yield(rec, i) {
			return
		}
	}
}

// HasPatterns says whether an attempt holds each of some patterns in a shard.
func (t *Table) HasPatterns(s shard.ID, wanted []Op, owner Owner) bool {
	held := map[kv.Key]bool{}
	for _, rec := range t.OfShard(s) {
		if rec.Link != PatternHold || rec.Owner != owner {
			continue
		}
		for i := range rec.Ops {
			held[rec.Ops[i].Key] = true
		}
	}
	return !slices.ContainsFunc(wanted, func(op Op) bool { return !held[op.Key] })
}

// InTheWay returns the last part that keeps an attempt from holding some patterns in the served shards, or nil.
// Another hold would show its walks keys that have expired, and a large transaction must be able to
// add its other parts.
func (t *Table) InTheWay(wanted []Op, owner Owner, served func(shard.ID) bool) *Record {
	for _, rec := range slices.Backward(t.All()) {
		if rec.Part == 0 || rec.Owner == owner || !served(rec.Shard) {
			continue
		}
		meets := patterns(wanted).cover
		if rec.Link == PatternHold {
			meets = patterns(wanted).overlap
		}
		if slices.ContainsFunc(rec.Ops, func(op Op) bool { return meets(op.Key) }) {
			return rec
		}
	}
	return nil
}

// Matching returns, in no order, the keys that others have reserved and that the patterns of a query cover.
func (t *Reservations) Matching(q *Query) (ops []Op) {
	for key := range maps.Keys(t.queues) {
		if patterns(q.Ops).cover(key) && t.Taken(key, q.Owner) {
			ops = append(ops, Op{Key: key})
		}
	}
	return ops
}
