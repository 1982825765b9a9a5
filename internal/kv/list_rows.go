package kv

import (
	"bytes"
	"encoding/binary"
)

// list is a collection with one row for each element, under its position. Its
// metadata are the bounds of the positions, so that scans never meet the tombstones
// of popped elements. LREM leaves holes; without any, an index is found directly.
type list struct{ *collection }

// side is an end of a list.
type side bool

const (
	left  side = false
	right side = true
)

func (s *stage) openList(key []byte) list { return list{s.open(key, List)} }

func listSub(position int64) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(position)^1<<63)
}

// bounds returns the lowest possible position, and the one behind the highest.
func (l list) bounds() (head, tail int64) {
	head, n := binary.Varint(l.Data)
	tail, _ = binary.Varint(l.Data[max(n, 0):])
	return head, tail
}

func (l list) setBounds(head, tail int64) {
	l.setMeta(binary.AppendVarint(binary.AppendVarint(nil, head), tail))
}

// extend returns a free position at one end.
func (l list) extend(end side) int64 {
	head, tail := l.bounds()
	if end == left {
		l.setBounds(head-1, tail)
		return head - 1
	}
	l.setBounds(head, tail+1)
	return tail
}

func (l list) push(end side, value []byte) {
	if !l.stage.failed() {
		l.insert(listSub(l.extend(end)), value)
		l.Len++
	}
}

// walk skips elements at one end and calls fn for up to count more, under the rules of scan.
func (l list) walk(from side, skip, count int64, fn func(position int64, value []byte) bool) {
	if count = min(count, l.Len-skip); count <= 0 {
		return
	}
	head, tail := l.bounds()
	if tail-head == l.Len {
		if head += skip; from == right {
			head = tail - skip - count
		}
		tail, skip = head+count, 0
	}
	if tail-head == 1 { // a lookup can use bloom filters, a scan cannot
		if value, ok := l.get(listSub(head)); ok {
			fn(head, value)
		}
		return
	}
	l.scan(Range{listSub(head), listSub(tail), from == right, int(skip + count)}, func(sub, value []byte) bool {
		if skip--; skip >= 0 {
			return true
		}
		count--
		return fn(int64(binary.BigEndian.Uint64(sub)^1<<63), value) && count > 0
	})
}

// between calls fn for the indexes first to last, from the nearer end, which it returns.
func (l list) between(first, last int64, fn func(position int64, value []byte) bool) side {
	from := side(l.Len-1-last < first)
	l.walk(from, min(first, l.Len-1-last), last-first+1, fn)
	return from
}

// removeWhere removes up to count elements that match among the first limit at one end.
func (l list) removeWhere(from side, limit, count int64, match func(value []byte) bool) (removed int64) {
	head, tail := l.bounds()
	atEnd := true
	l.walk(from, 0, limit, func(position int64, value []byte) bool {
		if !match(value) {
			atEnd = false
			return true
		}
		l.remove(listSub(position), value)
		if position == head || atEnd && from == left {
			head = position + 1
		} else if position == tail-1 || atEnd {
			tail = position
		}
		removed++
		return removed < count
	})
	if removed > 0 {
		l.Len -= removed
		l.setBounds(head, tail)
	}
	return removed
}

func (l list) pop(from side, count int64) (items []Reply) {
	l.removeWhere(from, count, count, func(value []byte) bool {
		items = append(items, l.stage.bulk(value))
		return true
	})
	return items
}

// insertAt makes room at an index by moving the elements of the shorter side outwards.
func (l list) insertAt(index int64, value []byte) {
	from, count := side(l.Len-index < index), min(index, l.Len-index)
	var positions []int64
	var values [][]byte
	l.walk(from, 0, count, func(position int64, value []byte) bool {
		positions, values = append(positions, position), append(values, l.stage.keep(value))
		return true
	})
	values = append(values, value)
	l.push(from, values[0])
	for i, position := range positions {
		l.update(listSub(position), values[i], values[i+1])
	}
}

// trim keeps the indexes first to last. It copies them if that writes less than
// deleting the others.
func (l list) trim(first, last int64) {
	kept, behind := max(0, last-first+1), l.Len-1-last
	if kept*(l.Bytes/l.Len+rowOverhead) > (l.Len-kept)*rowOverhead {
		all := func([]byte) bool { return true }
		l.removeWhere(left, first, first, all)
		l.removeWhere(right, behind, behind, all)
		return
	}
	var values [][]byte
	from := l.between(first, last, func(_ int64, value []byte) bool {
		values = append(values, l.stage.keep(value))
		return true
	})
	expireAt := l.ExpireAt
	l.clear()
	l.ExpireAt = expireAt
	for _, value := range values {
		l.push(!from, value)
	}
}

// indexes calls fn with the index of each element equal to value, among the first
// limit at one end, until fn returns false.
func (l list) indexes(from side, limit int64, value []byte, fn func(index int64) bool) {
	index, step := int64(-1), int64(1)
	if from == right {
		index, step = l.Len, -1
	}
	l.walk(from, 0, limit, func(_ int64, v []byte) bool {
		index += step
		return !bytes.Equal(v, value) || fn(index)
	})
}
