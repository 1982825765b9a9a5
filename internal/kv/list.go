package kv

import (
	"bytes"
	"cmp"
	"math"
	"slices"
)

// Exec never waits: it runs a blocking form as MULTI would. See Command.Timeout.
var listCommands = []Spec{
	{Name: "lpush", Arity: -3, Flags: grows | FlagFast | FlagWakes, Keys: oneKey, run: push(left, true),
		Doc: Doc{"list", "1.0.0", "key element [element ...]", "Adds elements at the head and answers with the length."}},
	{Name: "rpush", Arity: -3, Flags: grows | FlagFast | FlagWakes, Keys: oneKey, run: push(right, true),
		Doc: Doc{"list", "1.0.0", "key element [element ...]", "Like LPUSH, at the tail."}},
	{Name: "lpushx", Arity: -3, Flags: grows | FlagFast | FlagWakes, Keys: oneKey, run: push(left, false),
		Doc: Doc{"list", "2.2.0", "key element [element ...]", "Like LPUSH, if the list exists."}},
	{Name: "rpushx", Arity: -3, Flags: grows | FlagFast | FlagWakes, Keys: oneKey, run: push(right, false),
		Doc: Doc{"list", "2.2.0", "key element [element ...]", "Like RPUSH, if the list exists."}},
	{Name: "lpop", Arity: -2, Flags: FlagWrite | FlagFast, Keys: oneKey, run: pop(left), alone: Command.IsWrite,
		Doc: Doc{"list", "1.0.0", "key [count]", "Takes elements from the head."}},
	{Name: "rpop", Arity: -2, Flags: FlagWrite | FlagFast, Keys: oneKey, run: pop(right), alone: Command.IsWrite,
		Doc: Doc{"list", "1.0.0", "key [count]", "Takes elements from the tail."}},
	{Name: "llen", Arity: 2, Flags: fastRead, Keys: oneKey, run: lengthOf(List),
		Doc: Doc{"list", "1.0.0", "key", "Counts the elements."}},
	{Name: "lrange", Arity: 4, Flags: FlagReadOnly, Keys: oneKey, run: (*stage).lrange,
		Doc: Doc{"list", "1.0.0", "key start stop", "Reads the elements from start to stop, both included."}},
	{Name: "lindex", Arity: 3, Flags: FlagReadOnly, Keys: oneKey, run: (*stage).lindex,
		Doc: Doc{"list", "1.0.0", "key index", "Reads one element."}},
	{Name: "lset", Arity: 4, Flags: grows, Keys: oneKey, run: (*stage).lset, weight: rewrites,
		Doc: Doc{"list", "1.0.0", "key index element", "Replaces one element."}},
	{Name: "linsert", Arity: 5, Flags: grows | FlagWakes, Keys: oneKey, run: (*stage).linsert, weight: copies,
		Doc: Doc{"list", "2.2.0", "key BEFORE | AFTER pivot element", "Adds an element beside the first one equal to pivot."}},
	{Name: "lrem", Arity: 4, Flags: FlagWrite, Keys: oneKey, run: (*stage).lrem, weight: rewrites,
		Doc: Doc{"list", "1.0.0", "key count element", "Removes count equal elements: from the tail if negative, all if 0."}},
	{Name: "ltrim", Arity: 4, Flags: FlagWrite, Keys: oneKey, run: (*stage).ltrim, weight: rewrites,
		Doc: Doc{"list", "1.0.0", "key start stop", "Keeps only the elements from start to stop."}},
	{Name: "lpos", Arity: -3, Flags: FlagReadOnly, Keys: oneKey, run: (*stage).lpos,
		Doc: Doc{"list", "6.0.6", "key element [RANK n] [COUNT n] [MAXLEN n]", "Finds the indexes of equal elements."}},
	{Name: "lmove", Arity: 5, Flags: grows | FlagWakes, Keys: twoKeys, run: (*stage).lmove, alone: Command.IsWrite, weight: rewrites,
		Doc: Doc{"list", "6.2.0", "source destination LEFT | RIGHT LEFT | RIGHT", "Transfers one element between ends of two lists."}},
	{Name: "rpoplpush", Arity: 3, Flags: grows | FlagWakes, Keys: twoKeys, run: (*stage).lmove, alone: Command.IsWrite, weight: rewrites,
		Doc: Doc{"list", "1.2.0", "source destination", "The same as LMOVE with RIGHT LEFT."}},
	{Name: "lmpop", Arity: -4, Flags: FlagWrite, keys: countedKeys(0), run: lmpop(0), alone: Command.IsWrite,
		Doc: Doc{"list", "7.0.0", "numkeys key [key ...] LEFT | RIGHT [COUNT n]", "Takes elements from the first list that has any."}},
	{Name: "blpop", Arity: -3, Flags: FlagWrite, Keys: allButLast, run: blockingPop(left), alone: Command.IsWrite, timeout: secondsAt(-1),
		Doc: Doc{"list", "2.0.0", "key [key ...] timeout", "Takes the head of the first list that has one, or waits for it."}},
	{Name: "brpop", Arity: -3, Flags: FlagWrite, Keys: allButLast, run: blockingPop(right), alone: Command.IsWrite, timeout: secondsAt(-1),
		Doc: Doc{"list", "2.0.0", "key [key ...] timeout", "Like BLPOP, at the tail."}},
	{Name: "blmove", Arity: 6, Flags: grows | FlagWakes, Keys: twoKeys, run: (*stage).lmove,
		alone: Command.IsWrite, weight: rewrites, timeout: secondsAt(-1),
		Doc: Doc{"list", "6.2.0", "source destination LEFT | RIGHT LEFT | RIGHT timeout", "Like LMOVE, and waits for an element."}},
	{Name: "brpoplpush", Arity: 4, Flags: grows | FlagWakes, Keys: twoKeys, run: (*stage).lmove,
		alone: Command.IsWrite, weight: rewrites, timeout: secondsAt(-1),
		Doc: Doc{"list", "2.2.0", "source destination timeout", "Like RPOPLPUSH, and waits for an element."}},
	{Name: "blmpop", Arity: -5, Flags: FlagWrite, keys: countedKeys(1), run: lmpop(1), alone: Command.IsWrite, timeout: secondsAt(0),
		Doc: Doc{"list", "7.0.0", "timeout numkeys key [key ...] LEFT | RIGHT [COUNT n]", "Like LMPOP, and waits for an element."}},
}

// side reads one of two words.
func (s *stage) side(arg []byte, leftWord, rightWord string) side {
	if !is(arg, leftWord) && !is(arg, rightWord) {
		s.fail(textSyntax)
	}
	return side(is(arg, rightWord))
}

func push(end side, create bool) func(*stage) Reply {
	return func(s *stage) Reply {
		l := s.openList(s.args[0])
		if create || l.Len > 0 {
			for _, value := range s.args[1:] {
				l.push(end, value)
			}
		}
		return IntReply(l.Len)
	}
}

func pop(from side) func(*stage) Reply {
	return func(s *stage) Reply {
		if len(s.args) > 2 {
			return s.failArity()
		} else if len(s.args) == 1 {
			return firstOrNil(s.openList(s.args[0]).pop(from, 1))
		}
		count := s.intFrom(s.args[1], 0, textPositive)
		if l := s.openList(s.args[0]); l.Len > 0 {
			return arrayOf(l.pop(from, count)...)
		}
		return Reply{Kind: NilArray}
	}
}

func blockingPop(from side) func(*stage) Reply {
	return func(s *stage) Reply {
		last := len(s.args) - 1
		s.timeout(s.args[last])
		for _, key := range s.args[:last] {
			if items := s.openList(key).pop(from, 1); len(items) > 0 {
				return arrayOf(BulkReply(key), items[0])
			}
		}
		return Reply{Kind: NilArray}
	}
}

// multiPopArgs reads "[timeout] numkeys key... side [COUNT n]", with numkeys at an index.
func (s *stage) multiPopArgs(at int, leftWord, rightWord string) (keys [][]byte, from side, count int64) {
	n, rest := s.intFrom(s.args[at], 1, textNumKeys), s.args[at+1:]
	if n >= int64(len(rest)) {
		s.fail(textSyntax)
		return nil, left, 0
	}
	keys, from, count = rest[:n], s.side(rest[n], leftWord, rightWord), 1
	if rest = rest[n+1:]; len(rest) >= 2 && is(rest[0], "COUNT") {
		count, rest = s.intFrom(rest[1], 1, "ERR count should be greater than 0"), rest[2:]
	}
	if len(rest) > 0 {
		s.fail(textSyntax)
	}
	if at > 0 {
		s.timeout(s.args[0])
	}
	return keys, from, count
}

func lmpop(numKeysAt int) func(*stage) Reply {
	return func(s *stage) Reply {
		keys, from, count := s.multiPopArgs(numKeysAt, "LEFT", "RIGHT")
		for _, key := range keys {
			if items := s.openList(key).pop(from, count); len(items) > 0 {
				return arrayOf(BulkReply(key), arrayOf(items...))
			}
		}
		return Reply{Kind: NilArray}
	}
}

// lmove reads "source destination [side side] [timeout]".
func (s *stage) lmove() Reply {
	from, to, rest := right, left, s.args[2:]
	if len(rest) >= 2 {
		from, to, rest = s.side(rest[0], "LEFT", "RIGHT"), s.side(rest[1], "LEFT", "RIGHT"), rest[2:]
	}
	if len(rest) > 0 {
		s.timeout(rest[0])
	}
	element := firstOrNil(s.openList(s.args[0]).pop(from, 1))
	if element.Kind == Bulk {
		s.openList(s.args[1]).push(to, element.Data)
	}
	return element
}

// clampIndexes resolves a range of elements; it is empty if first > last. Unlike in
// a range of bytes, a stop before the first element selects nothing.
func clampIndexes(start, stop, size int64) (first, last int64) {
	if first, last = clampRange(start, stop, size); stop < -size || first > last {
		return 0, -1
	}
	return first, last
}

func (s *stage) lrange() Reply {
	start, stop := s.int(s.args[1]), s.int(s.args[2])
	l := s.openList(s.args[0])
	first, last := clampIndexes(start, stop, l.Len)
	var items []Reply
	from := l.between(first, last, func(_ int64, value []byte) bool {
		items = append(items, s.bulk(value))
		return true
	})
	if from == right {
		slices.Reverse(items)
	}
	return arrayOf(items...)
}

// at returns the element that an argument indexes, or nil.
func (l list) at(arg []byte) (position int64, element Reply) {
	index := l.stage.int(arg)
	first, last := clampIndexes(index, index, l.Len)
	l.between(first, last, func(p int64, value []byte) bool {
		position, element = p, l.stage.bulk(value)
		return false
	})
	return position, element
}

func (s *stage) lindex() (element Reply) {
	if l := s.openList(s.args[0]); l.Len > 0 {
		_, element = l.at(s.args[1])
	}
	return element
}

func (s *stage) lset() Reply {
	l := s.openList(s.args[0])
	if l.Len == 0 {
		return s.fail(textNoKey)
	}
	position, old := l.at(s.args[1])
	if old.Kind == Nil {
		return s.fail("ERR index out of range")
	}
	l.update(listSub(position), old.Data, s.args[2])
	return replyOK
}

func (s *stage) linsert() Reply {
	where := s.side(s.args[1], "BEFORE", "AFTER")
	l, pivot := s.openList(s.args[0]), int64(-1)
	l.indexes(left, l.Len, s.args[2], func(index int64) bool {
		pivot = index
		return false
	})
	switch {
	case l.Len == 0:
	case pivot < 0:
		return IntReply(-1)
	case where == right:
		l.insertAt(pivot+1, s.args[3])
	default:
		l.insertAt(pivot, s.args[3])
	}
	return IntReply(l.Len)
}

func (s *stage) lrem() Reply {
	count := max(s.int(s.args[1]), -math.MaxInt64)
	l := s.openList(s.args[0])
	equal := func(value []byte) bool { return bytes.Equal(value, s.args[2]) }
	return IntReply(l.removeWhere(count < 0, l.Len, cmp.Or(max(count, -count), l.Len), equal))
}

func (s *stage) ltrim() Reply {
	start, stop := s.int(s.args[1]), s.int(s.args[2])
	if l := s.openList(s.args[0]); l.Len > 0 {
		l.trim(clampIndexes(start, stop, l.Len))
	}
	return replyOK
}

const textRankZero = "ERR RANK can't be zero: use 1 to start from the first match, " +
	"2 from the second ... or use negative to start from the end of the list"

func (s *stage) lpos() Reply {
	rank, count, limit, counted := int64(1), int64(1), int64(0), false
	for rest := s.args[2:]; len(rest) > 0; rest = rest[2:] {
		switch {
		case len(rest) < 2:
			return s.fail(textSyntax)
		case is(rest[0], "RANK"):
			if rank = s.negatable(rest[1]); rank == 0 {
				s.fail(textRankZero)
			}
		case is(rest[0], "COUNT"):
			count, counted = s.intFrom(rest[1], 0, "ERR COUNT can't be negative"), true
		case is(rest[0], "MAXLEN"):
			limit = s.intFrom(rest[1], 0, "ERR MAXLEN can't be negative")
		default:
			return s.fail(textSyntax)
		}
	}
	var items []Reply
	skip := max(rank, -rank)
	s.openList(s.args[0]).indexes(rank < 0, cmp.Or(limit, math.MaxInt64), s.args[1], func(index int64) bool {
		if skip--; skip > 0 {
			return true
		}
		s.hold(0)
		items = append(items, IntReply(index))
		return int64(len(items)) != count
	})
	if counted {
		return arrayOf(items...)
	}
	return firstOrNil(items)
}
