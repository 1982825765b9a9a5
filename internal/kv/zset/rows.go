package zset

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/kv/dict"
	"shardkv/internal/kv/rank"
	"shardkv/internal/version"
)

// zset is a sorted set: a dict from members to score codes, and a score index:
//
//	's' code member          empty, for a member of up to maxSortedPrefix bytes
//	's' code prefix digest   the rest of a longer member
//
// The sort key of a member is 's', the code and the whole member. Rows are in the
// order of their sort keys, except for ties: long members with one score and prefix.
// The metadata lists the gaps of the index. A large set also has the nodes of a rank.Tree.
type zset struct{ dict.Dict }

const (
	scoreRow        = 's'
	memberOffset    = 1 + 8
	maxSortedPrefix = 512
	tieLen          = memberOffset + maxSortedPrefix

	// maxTieBytes bounds the memory for sorting ties. More take several passes.
	maxTieBytes = 8 << 20
)

// allScores is the range of all sort keys.
var allScores = kv.Range{From: []byte{scoreRow}, To: []byte{scoreRow + 1}}

type scored struct {
	member []byte
	score  float64
}

func sortKey(code uint64, member []byte) []byte {
	key := append(make([]byte, 0, memberOffset+len(member)), scoreRow)
	return append(binary.BigEndian.AppendUint64(key, code), member...)
}

func scoredOf(key []byte) scored { return scored{key[memberOffset:], readScore(key[1:])} }

func (e scored) key() []byte { return sortKey(scoreCode(e.score), e.member) }

func (e scored) compare(other scored) int {
	return cmp.Or(cmp.Compare(e.score, other.score), bytes.Compare(e.member, other.member))
}

// row returns the member's row of the score index.
func (e scored) row() (sub, value []byte) {
	if len(e.member) <= maxSortedPrefix {
		return e.key(), nil
	}
	digest := sha256.Sum256(e.member)
	return e.longRow(digest[:])
}

// rowBeside is row for a caller that has the member's subkey in the dict, which holds the same digest.
func (e scored) rowBeside(entry []byte) (sub, value []byte) {
	if len(e.member) <= maxSortedPrefix {
		return e.key(), nil
	}
	return e.longRow(dict.Digest(e.member, entry))
}

func (e scored) longRow(digest []byte) (sub, value []byte) {
	key := append(make([]byte, 0, tieLen+len(digest)), scoreRow)
	key = append(binary.BigEndian.AppendUint64(key, scoreCode(e.score)), e.member[:maxSortedPrefix]...)
	return append(key, digest...), e.member[maxSortedPrefix:]
}

// rowSortKey returns the sort key of a row of the score index, as a copy.
func rowSortKey(sub, value []byte) []byte { return slices.Concat(sub[:min(len(sub), tieLen)], value) }

func openZSet(s *kv.Stage, key []byte) zset { return zset{dict.Dict{Collection: s.Open(key, kv.ZSet)}} }

// scoreOf also works on a plain set, whose members score 1.
func (z zset) scoreOf(member []byte) (float64, bool) {
	value, ok := z.Find(member)
	if z.Type == kv.Set {
		return 1, ok
	}
	return readScore(value), ok
}

// addNew stores members that the set does not have. It keeps their slices.
func (z zset) addNew(members ...scored) {
	for _, e := range members {
		z.purgeStale(e.member)
		z.Add(e.member, z.index(e))
		z.beginIndex()
	}
}

// fill is addNew for an empty set. Sorted rows fill the rank tree by leaves, without a search for each.
func (z zset) fill(members []scored) {
	const first = rank.MaxLeaf + 1 // begin the tree
	if len(members) <= first || z.Stage.Version < version.FilledSets {
		z.addNew(members...)
		return
	}
	type row struct {
		scored
		sub, value []byte
	}
	rows := make([]row, len(members))
	for i, e := range members {
		sub, value := e.row()
		rows[i] = row{e, sub, value}
	}
	slices.SortFunc(rows, func(a, b row) int { return bytes.Compare(a.sub, b.sub) })
	for _, r := range rows[:first] {
		z.addNew(r.scored)
	}
	subs := make([][]byte, 0, len(rows)-first)
	for _, r := range rows[first:] {
		z.Insert(r.sub, r.value)
		z.Add(r.member, r.sub[1:memberOffset:memberOffset])
		if z.Stage.Failed() {
			return
		}
		subs = append(subs, r.sub)
	}
	z.tree().Appended(rows[first-1].sub, subs)
}

// rescore gives a member another score.
func (z zset) rescore(old scored, score float64) {
	sub, value := old.row()
	z.unindex(sub, value)
	z.noteRemoved(sub, 1)
	z.Update(dict.EntrySub(old.member), sub[1:memberOffset], z.index(scored{old.member, score}))
}

// index adds a row to the score index and returns the member's value for the dict.
func (z zset) index(e scored) []byte {
	sub, value := e.row()
	z.Insert(sub, value)
	z.noteInserted(sub)
	if z.indexed() {
		z.tree().Added(sub)
	}
	return sub[1:memberOffset:memberOffset]
}

// unindex removes a row of the score index.
func (z zset) unindex(sub, value []byte) {
	z.Remove(sub, value)
	if z.indexed() {
		z.tree().Removed(sub)
	}
}

// removeRun removes members that follow each other, in either direction.
func (z zset) removeRun(members ...scored) {
	var highest []byte
	for _, e := range members {
		sub, value := e.row()
		z.unindex(sub, value)
		z.Drop(e.member, sub[1:memberOffset])
		if bytes.Compare(sub, highest) > 0 {
			highest = sub
		}
	}
	if highest != nil && z.Len > 0 {
		z.noteRemoved(highest, len(members))
	}
}

// walk calls fn for the members whose sort keys are in r, in order, until it returns
// false. The member is valid during the call only.
func (z zset) walk(r kv.Range, fn func(scored) bool) {
	rows := r
	rows.From = r.From[:min(len(r.From), tieLen)]
	if len(r.To) > tieLen {
		rows.To = prefixEnd(r.To[:tieLen])
	}
	tied, more := ties{within: r}, true
	z.scanIndex(rows, func(sub, value []byte) bool {
		if len(tied.keys) > 0 && (len(sub) <= tieLen || !bytes.HasPrefix(tied.keys[0], sub[:tieLen])) {
			more, tied = z.walkTies(tied, fn), ties{within: r}
		}
		switch {
		case !more:
		case len(sub) > tieLen:
			tied.add(sub, value)
		case r.Contains(sub):
			more = !z.TooShort(sub, memberOffset) && fn(scoredOf(sub))
		}
		return more
	})
	z.walkTies(tied, fn)
}

// ties gathers the first sort keys of one score and prefix.
type ties struct {
	within kv.Range
	keys   [][]byte
	bytes  int
	rest   *kv.Range // of the keys that did not fit
}

func (t *ties) add(sub, value []byte) bool {
	key := rowSortKey(sub, value)
	if !t.within.Contains(key) || t.rest != nil && t.rest.Contains(key) {
		return true
	}
	t.keys = append(t.keys, key)
	if t.bytes += len(key); t.bytes > maxTieBytes {
		t.sort()
		n := len(t.keys)
		for ; t.bytes > maxTieBytes/2; n-- {
			t.bytes -= len(t.keys[n-1])
		}
		t.keys, t.rest = slices.Delete(t.keys, n, len(t.keys)), new(t.within.After(t.keys[n-1]))
	}
	return true
}

func (t *ties) sort() {
	if slices.SortFunc(t.keys, bytes.Compare); t.within.Reverse {
		slices.Reverse(t.keys)
	}
}

// walkTies visits the gathered keys and those that did not fit, and reports whether fn wants more.
func (z zset) walkTies(t ties, fn func(scored) bool) bool {
	for {
		t.sort()
		for _, key := range t.keys {
			if z.Stage.Failed() || !fn(scoredOf(key)) {
				return false
			}
		}
		if t.rest == nil {
			return true
		}
		prefix := t.keys[0][:tieLen]
		t = ties{within: *t.rest}
		z.scanIndex(kv.Range{To: prefixEnd(prefix)}.After(prefix), t.add)
	}
}

// prefixEnd returns the least subkey above all with a prefix, which starts with a row's tag.
func prefixEnd(prefix []byte) []byte {
	last := len(prefix) - 1
	for prefix[last] == 0xff {
		last--
	}
	return append(prefix[:last:last], prefix[last]+1)
}

func dumpScored(c *kv.Collection, sub, value []byte) [][]byte {
	if sub[0] != scoreRow {
		return nil
	}
	if !hasScore(sub) {
		return c.Malformed()
	}
	e := scoredOf(rowSortKey(sub, value))
	return [][]byte{e.member, scoreText(e.score)}
}

func loadScored(c *kv.Collection, item [][]byte) bool {
	if len(item) != 2 {
		return false
	}
	zset{dict.Dict{Collection: c}}.upsert(scored{item[0], scoreArg(c.Stage, item[1], kv.TextBadItem)}, zaddOptions{})
	return true
}

// appendScored hashes each member once, and fills the rank tree by leaves.
func appendScored(c *kv.Collection, loaded [][]byte, items iter.Seq[[][]byte]) int {
	z := zset{dict.Dict{Collection: c}}
	if !z.indexed() || z.HasDiscarded() {
		return 0
	}
	last, _ := scored{loaded[0], scoreArg(c.Stage, loaded[1], kv.TextBadItem)}.row()
	if !z.tree().EndsWith(last) {
		return 0
	}
	subs := [][]byte{last}
	for item := range items {
		if len(item) != 2 {
			break
		}
		e := scored{item[0], scoreArg(c.Stage, item[1], kv.TextBadItem)}
		entry := dict.EntrySub(e.member)
		sub, value := e.rowBeside(entry)
		if _, exists := z.Get(entry); exists || c.Stage.Failed() || bytes.Compare(sub, subs[len(subs)-1]) <= 0 {
			break
		}
		z.Insert(sub, value)
		z.noteInserted(sub)
		z.AddAt(entry, e.member, sub[1:memberOffset:memberOffset])
		subs = append(subs, sub)
	}
	z.tree().Appended(last, subs[1:])
	return len(subs) - 1
}

// Items is the codec of sorted sets: a member and its score as text.
var Items = kv.ItemCodec{Dump: dumpScored, Load: loadScored, Append: appendScored, Remove: removeScored}

func removeScored(c *kv.Collection, sub, value []byte) bool {
	if !c.TooShort(sub, memberOffset) {
		zset{dict.Dict{Collection: c}}.removeRun(scoredOf(rowSortKey(sub, value)))
	}
	return true
}
