package list

import (
	"bytes"
	"encoding/binary"

	"shardkv/internal/kv"
	"shardkv/internal/kv/rank"
	"shardkv/internal/version"
)

// List is a collection with one row for each element, under its position. Its
// metadata are the bounds of the positions, so that scans never meet the tombstones
// of popped elements. LREM leaves holes; without any, an index is found directly,
// and otherwise through a rank.Tree.
type List struct{ *kv.Collection }

func openList(s *kv.Stage, key []byte) List { return List{s.Open(key, kv.List)} }

const subLen = 8

func listSub(position int64) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(position)^1<<63)
}

// bounds returns the lowest possible position, and the one behind the highest.
func (l List) bounds() (head, tail int64) { return boundsOf(l.Data) }

func boundsOf(meta []byte) (head, tail int64) {
	head, n := binary.Varint(meta)
	tail, _ = binary.Varint(meta[max(n, 0):])
	return head, tail
}

func (l List) setBounds(head, tail int64) {
	l.SetData(binary.AppendVarint(binary.AppendVarint(nil, head), tail))
}

// extend returns a free position at one end.
func (l List) extend(end kv.Side) int64 {
	head, tail := l.bounds()
	if end == kv.Left {
		l.setBounds(head-1, tail)
		return head - 1
	}
	l.setBounds(head, tail+1)
	return tail
}

// Push adds an element at one end. It keeps value.
func (l List) Push(end kv.Side, value []byte) {
	if l.Stage.Failed() {
		return
	}
	sub := listSub(l.extend(end))
	l.Insert(sub, value)
	if l.Len++; l.indexed() {
		l.tree().Added(sub)
	}
}

// walk skips elements at one end and calls fn for up to count more, under the rules of Scan.
func (l List) walk(from kv.Side, skip, count int64, fn func(position int64, value []byte) bool) {
	if count = min(count, l.Len-skip); count <= 0 {
		return
	}
	head, tail := l.bounds()
	if tail-head == l.Len {
		if head += skip; from == kv.Right {
			head = tail - skip - count
		}
		tail, skip = head+count, 0
	}
	if tail-head == 1 { // a lookup can use bloom filters, a scan cannot
		if value, ok := l.Get(listSub(head)); ok {
			fn(head, value)
		}
		return
	}
	r := kv.Range{From: listSub(head), To: listSub(tail), Reverse: from == kv.Right}
	if index := skip; skip > rank.MaxLeaf && l.indexed() {
		if r.Reverse {
			index = l.Len - 1 - skip
		}
		r, skip = l.tree().Narrow(r, index)
	}
	r.Hint = int(skip + count)
	l.Scan(r, func(sub, value []byte) bool {
		if skip--; skip >= 0 {
			return true
		}
		if l.TooShort(sub, subLen) {
			return false
		}
		count--
		return fn(int64(binary.BigEndian.Uint64(sub)^1<<63), value) && count > 0
	})
}

// nearerEnd returns the end that is nearer to the indexes first to last.
func (l List) nearerEnd(first, last int64) kv.Side { return l.Len-1-last < first }

// between calls fn for the indexes first to last, from one end.
func (l List) between(from kv.Side, first, last int64, fn func(position int64, value []byte) bool) {
	skip := first
	if from == kv.Right {
		skip = l.Len - 1 - last
	}
	l.walk(from, skip, last-first+1, fn)
}

// removeWhere removes up to count elements that match among the first limit at one end.
func (l List) removeWhere(from kv.Side, limit, count int64, match func(value []byte) bool) (removed int64) {
	atEnd := true
	l.walk(from, 0, limit, func(position int64, value []byte) bool {
		if !match(value) {
			atEnd = false
			return true
		}
		switch head, tail := l.bounds(); {
		case position == head || atEnd && from == kv.Left:
			l.setBounds(position+1, tail)
		case position == tail-1 || atEnd:
			l.setBounds(head, position)
		default:
			l.indexBeforeHole()
		}
		l.Remove(listSub(position), value)
		if l.Len--; l.indexed() {
			l.tree().Removed(listSub(position))
		}
		removed++
		return removed < count
	})
	return removed
}

// manyRemovals is the number from which removeEqual looks for a cheaper way. It is part of the log's format.
const manyRemovals = 2048

// removeEqual removes up to count elements that equal value, from one end on. From cluster
// version 3 on, it copies the others if that writes less.
func (l List) removeEqual(from kv.Side, count int64, value []byte) int64 {
	equal := func(v []byte) bool { return bytes.Equal(v, value) }
	if count <= manyRemovals || l.Stage.Version < version.LargeCollections {
		return l.removeWhere(from, l.Len, count, equal)
	}
	before := l.Len
	if removed := l.removeWhere(from, l.Len, manyRemovals, equal); removed < manyRemovals {
		return removed
	}
	count -= manyRemovals
	eachKept := func(fn func(v []byte) bool) (removed int64) {
		l.walk(from, 0, l.Len, func(_ int64, v []byte) bool {
			if removed < count && equal(v) {
				removed++
				return true
			}
			return fn(v)
		})
		return removed
	}
	var copying int64 // bytes
	deleting := kv.RowOverhead * eachKept(func(v []byte) bool {
		copying += int64(len(v)) + kv.RowOverhead
		return copying <= min(count, l.Len)*kv.RowOverhead
	})
	if copying > deleting {
		return manyRemovals + l.removeWhere(from, l.Len, count, equal)
	}
	var values [][]byte
	eachKept(func(v []byte) bool { values = append(values, l.Stage.Keep(v)); return true })
	l.rewrite(from, values)
	return before - l.Len
}

func (l List) pop(from kv.Side, count int64) (items []kv.Reply) {
	l.removeWhere(from, count, count, func(value []byte) bool {
		items = append(items, l.Stage.Bulk(value))
		return true
	})
	if len(items) == 0 && min(count, l.Len) > 0 {
		l.Stage.RowsMissing()
	}
	return items
}

// insertAt makes room at an index by moving the elements of the shorter side outwards.
func (l List) insertAt(index int64, value []byte) {
	from, count := kv.Side(l.Len-index < index), min(index, l.Len-index)
	var positions []int64
	var values [][]byte
	l.walk(from, 0, count, func(position int64, value []byte) bool {
		positions, values = append(positions, position), append(values, l.Stage.Keep(value))
		return true
	})
	values = append(values, value)
	l.Push(from, values[0])
	for i, position := range positions {
		l.Update(listSub(position), values[i], values[i+1])
	}
}

// trim keeps the indexes first to last. It copies them if that writes less than
// deleting the others, and discards the others if both are many.
func (l List) trim(first, last int64) {
	kept, behind := max(0, last-first+1), l.Len-1-last
	cheaper := kept*(l.Bytes/l.Len+kv.RowOverhead) <= (l.Len-kept)*kv.RowOverhead
	if l.Stage.Trims(); l.Many(l.Len-kept) && (l.Many(kept) || !cheaper) {
		l.discardOutside(first, last)
		return
	} else if !cheaper {
		all := func([]byte) bool { return true }
		l.removeWhere(kv.Left, first, first, all)
		l.removeWhere(kv.Right, behind, behind, all)
		return
	}
	var values [][]byte
	from := l.nearerEnd(first, last)
	l.between(from, first, last, func(_ int64, value []byte) bool {
		values = append(values, l.Stage.Keep(value))
		return true
	})
	l.rewrite(from, values)
}

// rewrite replaces all elements with values, which are in order from one end.
func (l List) rewrite(from kv.Side, values [][]byte) {
	expireAt := l.ExpireAt
	l.Clear()
	l.ExpireAt = expireAt
	for _, value := range values {
		l.Push(!from, value)
	}
}

// indexes calls fn with the index of each element equal to value, among the first
// limit at one end, until fn returns false.
func (l List) indexes(from kv.Side, limit int64, value []byte, fn func(index int64) bool) {
	index, step := int64(-1), int64(1)
	if from == kv.Right {
		index, step = l.Len, -1
	}
	l.walk(from, 0, limit, func(_ int64, v []byte) bool {
		index += step
		return !bytes.Equal(v, value) || fn(index)
	})
}

// Items is the codec of lists.
var Items = kv.ItemCodec{Dump: dumpElement, Load: loadElement, Put: putElement, Remove: removeElement, Patched: fitBounds}

func dumpElement(_ *kv.Collection, sub, value []byte) [][]byte {
	if sub[0] == rank.NodeRow {
		return nil
	}
	return [][]byte{value}
}

// loadElement takes an item without an index for the next.
func loadElement(c *kv.Collection, item [][]byte) bool {
	index := c.Len
	if len(item) > 1 {
		index = c.Stage.Int(item[1])
	}
	if index == c.Len {
		List{c}.Push(kv.Right, item[0])
	}
	return index < c.Len && len(item) <= 2
}
