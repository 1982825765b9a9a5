package list

import (
	"encoding/binary"

	"shardkv/internal/kv"
)

func positionOf(sub []byte) int64 { return int64(binary.BigEndian.Uint64(sub) ^ 1<<63) }

// putElement keeps the position that an element has in its source.
func putElement(c *kv.Collection, sub []byte, item [][]byte) bool {
	if sub == nil {
		return loadElement(c, item)
	}
	if len(sub) != subLen || len(item) != 1 {
		return false
	}
	l, at := List{c}, positionOf(sub)
	head, tail := l.bounds()
	if l.Len == 0 {
		head, tail = at, at
	}
	if head <= at && at < tail {
		if old, found := l.Get(sub); found {
			l.Update(sub, old, item[0])
			return true
		}
	}
	l.setBounds(min(head, at), max(tail, at+1))
	l.Insert(sub, item[0])
	l.Len++
	if l.indexed() {
		l.tree().Added(sub)
	}
	return true
}

func removeElement(c *kv.Collection, sub, value []byte) bool {
	l := List{c}
	if l.TooShort(sub, subLen) {
		return true
	}
	if head, tail := l.bounds(); positionOf(sub) == head {
		l.setBounds(head+1, tail)
	}
	l.Remove(sub, value)
	l.Len--
	if l.indexed() {
		l.tree().Removed(sub)
	}
	return true
}

// fitBounds moves the bounds to the outermost elements.
func fitBounds(c *kv.Collection) {
	l := List{c}
	head, tail := l.bounds()
	if tail-head == l.Len {
		return
	}
	outermost := func(from kv.Side) (found int64) {
		l.walk(from, 0, 1, func(position int64, _ []byte) bool {
			found = position
			return false
		})
		return found
	}
	l.setBounds(outermost(kv.Left), outermost(kv.Right)+1)
}
