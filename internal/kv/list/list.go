// Package list implements lists.
package list

import (
	"cmp"
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

const opLPos = 113

// Commands are those on lists. A blocking form runs as in MULTI; see kv.Command.Timeout.
var Commands = []kv.Spec{
	{Op: 100, Version: version.V2, Name: "lpush", Arity: -3, Flags: kv.FlagsGrow | kv.FlagFast | kv.FlagWakes, Keys: kv.OneKey, Run: push(kv.Left, true),
		RowsPerArg: 1,
		Event:      kv.EventLPush,
		Doc:        kv.Doc{Group: "list", Since: "1.0.0", Syntax: "key element [element ...]", Summary: "Adds elements at the head and answers with the length."}},
	{Op: 101, Version: version.V2, Name: "rpush", Arity: -3, Flags: kv.FlagsGrow | kv.FlagFast | kv.FlagWakes, Keys: kv.OneKey,
		RowsPerArg: 1,
		Run:        push(kv.Right, true), Event: kv.EventRPush,
		Doc: kv.Doc{Group: "list", Since: "1.0.0", Syntax: "key element [element ...]", Summary: "Like LPUSH, at the tail."}},
	{Op: 102, Version: version.V2, Name: "lpushx", Arity: -3, Flags: kv.FlagsGrow | kv.FlagFast | kv.FlagWakes, Keys: kv.OneKey,
		RowsPerArg: 1,
		Run:        push(kv.Left, false), Event: kv.EventLPush,
		Doc: kv.Doc{Group: "list", Since: "2.2.0", Syntax: "key element [element ...]", Summary: "Like LPUSH, if the list exists."}},
	{Op: 103, Version: version.V2, Name: "rpushx", Arity: -3, Flags: kv.FlagsGrow | kv.FlagFast | kv.FlagWakes, Keys: kv.OneKey,
		RowsPerArg: 1,
		Run:        push(kv.Right, false), Event: kv.EventRPush,
		Doc: kv.Doc{Group: "list", Since: "2.2.0", Syntax: "key element [element ...]", Summary: "Like RPUSH, if the list exists."}},
	{Op: 104, Version: version.V2, Name: "lpop", Arity: -2, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey,
		Run: pop(kv.Left), Alone: kv.Command.IsWrite, Event: kv.EventLPop,
		Waits: kv.Wait{Type: kv.List},
		Doc:   kv.Doc{Group: "list", Since: "1.0.0", Syntax: "key [count]", Summary: "Takes elements from the head."}},
	{Op: 105, Version: version.V2, Name: "rpop", Arity: -2, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey,
		Run: pop(kv.Right), Alone: kv.Command.IsWrite, Event: kv.EventRPop,
		Waits: kv.Wait{Type: kv.List},
		Doc:   kv.Doc{Group: "list", Since: "1.0.0", Syntax: "key [count]", Summary: "Takes elements from the tail."}},
	{Op: 106, Version: version.V2, Name: "llen", Arity: 2, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: kv.LengthOf(kv.List),
		Doc: kv.Doc{Group: "list", Since: "1.0.0", Syntax: "key", Summary: "Counts the elements."}},
	{Op: 107, Version: version.V2, Name: "lrange", Arity: 4, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: lrange,
		Doc: kv.Doc{Group: "list", Since: "1.0.0", Syntax: "key start stop", Summary: "Reads the elements from start to stop, both included."}},
	{Op: 108, Version: version.V2, Name: "lindex", Arity: 3, Flags: kv.FlagReadOnly, Keys: kv.OneKey, Run: lindex,
		Doc: kv.Doc{Group: "list", Since: "1.0.0", Syntax: "key index", Summary: "Reads one element."}},
	{Op: 109, Version: version.V2, Name: "lset", Arity: 4, Flags: kv.FlagsGrow, Keys: kv.OneKey, Run: lset, Weight: kv.WeighRewrite, Event: kv.EventLSet,
		Doc: kv.Doc{Group: "list", Since: "1.0.0", Syntax: "key index element", Summary: "Replaces one element."}},
	{Op: 110, Version: version.V2, Name: "linsert", Arity: 5, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.OneKey, Run: linsert, Weight: kv.WeighCopy,
		Event: kv.EventLInsert,
		Doc:   kv.Doc{Group: "list", Since: "2.2.0", Syntax: "key BEFORE | AFTER pivot element", Summary: "Adds an element beside the first one equal to pivot."}},
	{Op: 111, Version: version.V2, Name: "lrem", Arity: 4, Flags: kv.FlagWrite, Keys: kv.OneKey, Run: lrem, Weight: kv.WeighRewrite, Event: kv.EventLRem,
		Search: searchToRemove,
		Doc:    kv.Doc{Group: "list", Since: "1.0.0", Syntax: "key count element", Summary: "Removes count equal elements: from the tail if negative, all if 0."}},
	{Op: 112, Version: version.V2, Name: "ltrim", Arity: 4, Flags: kv.FlagWrite, Keys: kv.OneKey, Run: ltrim, Weight: kv.WeighRewrite,
		Doc: kv.Doc{Group: "list", Since: "1.0.0", Syntax: "key start stop", Summary: "Keeps only the elements from start to stop."}},
	{Op: opLPos, Version: version.V2, Name: "lpos", Arity: -3, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: lpos,
		Doc: kv.Doc{Group: "list", Since: "6.0.6", Syntax: "key element [RANK n] [COUNT n] [MAXLEN n]", Summary: "Finds the indexes of equal elements."}},
	{Op: 114, Version: version.V2, Name: "lmove", Arity: 5, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.TwoKeys,
		Run: lmove, Alone: kv.Command.IsWrite, Weight: kv.WeighRewrite,
		Waits: kv.Wait{Type: kv.List, Sources: 1},
		Doc:   kv.Doc{Group: "list", Since: "6.2.0", Syntax: "source destination LEFT | RIGHT LEFT | RIGHT", Summary: "Transfers one element between ends of two lists."}},
	{Op: 115, Version: version.V2, Name: "rpoplpush", Arity: 3, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.TwoKeys,
		Run: lmove, Alone: kv.Command.IsWrite, Weight: kv.WeighRewrite,
		Waits: kv.Wait{Type: kv.List, Sources: 1},
		Doc:   kv.Doc{Group: "list", Since: "1.2.0", Syntax: "source destination", Summary: "The same as LMOVE with RIGHT LEFT."}},
	{Op: 116, Version: version.V2, Name: "lmpop", Arity: -4, Flags: kv.FlagWrite, FindKeys: kv.CountedKeys(0), Run: lmpop(0), Alone: kv.Command.IsWrite,
		Waits: kv.Wait{Type: kv.List, Counted: true},
		Doc:   kv.Doc{Group: "list", Since: "7.0.0", Syntax: "numkeys key [key ...] LEFT | RIGHT [COUNT n]", Summary: "Takes elements from the first list that has any."}},
	{Op: 117, Version: version.V2, Name: "blpop", Arity: -3, Flags: kv.FlagWrite, Keys: kv.AllButLast,
		Run: blockingPop(kv.Left), Alone: kv.Command.IsWrite, Timeout: kv.SecondsAt(-1),
		Waits: kv.Wait{Type: kv.List}, Event: kv.EventLPop,
		Doc: kv.Doc{Group: "list", Since: "2.0.0", Syntax: "key [key ...] timeout", Summary: "Takes the head of the first list that has one, or waits for it."}},
	{Op: 118, Version: version.V2, Name: "brpop", Arity: -3, Flags: kv.FlagWrite, Keys: kv.AllButLast,
		Run: blockingPop(kv.Right), Alone: kv.Command.IsWrite, Timeout: kv.SecondsAt(-1),
		Waits: kv.Wait{Type: kv.List}, Event: kv.EventRPop,
		Doc: kv.Doc{Group: "list", Since: "2.0.0", Syntax: "key [key ...] timeout", Summary: "Like BLPOP, at the tail."}},
	{Op: 119, Version: version.V2, Name: "blmove", Arity: 6, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.TwoKeys, Run: lmove,
		Waits: kv.Wait{Type: kv.List, Sources: 1},
		Alone: kv.Command.IsWrite, Weight: kv.WeighRewrite, Timeout: kv.SecondsAt(-1),
		Doc: kv.Doc{Group: "list", Since: "6.2.0", Syntax: "source destination LEFT | RIGHT LEFT | RIGHT timeout", Summary: "Like LMOVE, and waits for an element."}},
	{Op: 120, Version: version.V2, Name: "brpoplpush", Arity: 4, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.TwoKeys, Run: lmove,
		Waits: kv.Wait{Type: kv.List, Sources: 1},
		Alone: kv.Command.IsWrite, Weight: kv.WeighRewrite, Timeout: kv.SecondsAt(-1),
		Doc: kv.Doc{Group: "list", Since: "2.2.0", Syntax: "source destination timeout", Summary: "Like RPOPLPUSH, and waits for an element."}},
	{Op: 121, Version: version.V2, Name: "blmpop", Arity: -5, Flags: kv.FlagWrite, FindKeys: kv.CountedKeys(1),
		Run: lmpop(1), Alone: kv.Command.IsWrite, Timeout: kv.SecondsAt(0),
		Waits: kv.Wait{Type: kv.List, Counted: true},
		Doc:   kv.Doc{Group: "list", Since: "7.0.0", Syntax: "timeout numkeys key [key ...] LEFT | RIGHT [COUNT n]", Summary: "Like LMPOP, and waits for an element."}},
}

func push(end kv.Side, create bool) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		l := openList(s, s.Args[0])
		if create || l.Len > 0 {
			for _, value := range s.Args[1:] {
				l.Push(end, value)
			}
		}
		return kv.IntReply(l.Len)
	}
}

func pop(from kv.Side) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		if len(s.Args) > 2 {
			return s.FailArity()
		} else if len(s.Args) == 1 {
			return kv.FirstOrNil(openList(s, s.Args[0]).pop(from, 1))
		}
		count := s.IntFrom(s.Args[1], 0, kv.TextPositive)
		if l := openList(s, s.Args[0]); l.Len > 0 {
			return kv.ArrayOf(l.pop(from, count)...)
		}
		return kv.Reply{Kind: kv.NilArray}
	}
}

func blockingPop(from kv.Side) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		last := len(s.Args) - 1
		s.Timeout(s.Args[last])
		for _, key := range s.Args[:last] {
			if items := openList(s, key).pop(from, 1); len(items) > 0 {
				return kv.ArrayOf(kv.BulkReply(key), items[0])
			}
		}
		return kv.Reply{Kind: kv.NilArray}
	}
}

func lmpop(numKeysAt int) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		keys, from, count := s.MultiPopArgs(numKeysAt, "LEFT", "RIGHT")
		for _, key := range keys {
			l := openList(s, key)
			if items := l.pop(from, count); len(items) > 0 {
				l.Notify(from.Pick(kv.EventLPop, kv.EventRPop))
				return kv.ArrayOf(kv.BulkReply(key), kv.ArrayOf(items...))
			}
		}
		return kv.Reply{Kind: kv.NilArray}
	}
}

// lmove reads "source destination [side side] [timeout]".
func lmove(s *kv.Stage) kv.Reply {
	from, to, rest := kv.Right, kv.Left, s.Args[2:]
	if len(rest) >= 2 {
		from, to, rest = s.Side(rest[0], "LEFT", "RIGHT"), s.Side(rest[1], "LEFT", "RIGHT"), rest[2:]
	}
	if len(rest) > 0 {
		s.Timeout(rest[0])
	}
	source := openList(s, s.Args[0])
	element := kv.FirstOrNil(source.pop(from, 1))
	if element.Kind == kv.Bulk {
		destination := openList(s, s.Args[1])
		destination.Push(to, element.Data)
		destination.Notify(to.Pick(kv.EventLPush, kv.EventRPush))
		source.Notify(from.Pick(kv.EventLPop, kv.EventRPop))
	}
	return element
}

func lrange(s *kv.Stage) kv.Reply {
	start, stop := s.Int(s.Args[1]), s.Int(s.Args[2])
	l := openList(s, s.Args[0])
	first, last := kv.ClampIndexes(start, stop, l.Len)
	from, n := l.nearerEnd(first, last), last-first+1
	if s.Paged() {
		from = kv.Left
	}
	p := l.List(kv.Listing{Kind: kv.Array, Most: n, Counted: true, Len: func() int64 { return n }, Fill: func(add func(kv.Reply)) {
		l.between(from, first, last, func(_ int64, value []byte) bool {
			add(s.Bulk(value))
			return true
		})
	}})
	if from == kv.Right {
		slices.Reverse(p.Items)
	}
	return p
}

// at returns the element that an argument indexes, or nil.
func (l List) at(arg []byte) (position int64, element kv.Reply) {
	index := l.Stage.Int(arg)
	first, last := kv.ClampIndexes(index, index, l.Len)
	l.between(l.nearerEnd(first, last), first, last, func(p int64, value []byte) bool {
		position, element = p, l.Stage.Bulk(value)
		return false
	})
	return position, element
}

func lindex(s *kv.Stage) (element kv.Reply) {
	if l := openList(s, s.Args[0]); l.Len > 0 {
		_, element = l.at(s.Args[1])
	}
	return element
}

func lset(s *kv.Stage) kv.Reply {
	l := openList(s, s.Args[0])
	if l.Len == 0 {
		return s.Fail(kv.TextNoKey)
	}
	position, old := l.at(s.Args[1])
	if old.Kind == kv.Nil {
		return s.Fail("ERR index out of range")
	}
	l.Update(listSub(position), old.Data, s.Args[2])
	return kv.ReplyOK
}

func linsert(s *kv.Stage) kv.Reply {
	where := s.Side(s.Args[1], "BEFORE", "AFTER")
	l, pivot := openList(s, s.Args[0]), int64(-1)
	l.indexes(kv.Left, l.Len, s.Args[2], func(index int64) bool {
		pivot = index
		return false
	})
	switch {
	case l.Len == 0:
	case pivot < 0:
		return kv.IntReply(-1)
	case where == kv.Right:
		l.insertAt(pivot+1, s.Args[3])
	default:
		l.insertAt(pivot, s.Args[3])
	}
	return kv.IntReply(l.Len)
}

func lrem(s *kv.Stage) kv.Reply {
	count := max(s.Int(s.Args[1]), -math.MaxInt64)
	s.Trims()
	l := openList(s, s.Args[0])
	l.BeginSearch()
	return kv.IntReply(l.removeEqual(count < 0, cmp.Or(max(count, -count), l.Len), s.Args[2]))
}

// searchToRemove returns the LPOS that looks for the element of an LREM, from the same end.
func searchToRemove(c kv.Command) kv.Command {
	rank := int64(1)
	if count, _ := kv.ParseInt(c.Args[1]); count < 0 {
		rank = -1
	}
	args := [][]byte{c.Args[0], c.Args[2], []byte("RANK"), kv.IntText(rank)}
	return kv.Command{Op: opLPos, DB: c.DB, NoTouch: c.NoTouch, Args: args}
}

func ltrim(s *kv.Stage) kv.Reply {
	start, stop := s.Int(s.Args[1]), s.Int(s.Args[2])
	if l := openList(s, s.Args[0]); l.Len > 0 {
		l.trim(kv.ClampIndexes(start, stop, l.Len))
		l.Notify(kv.EventLTrim)
	}
	return kv.ReplyOK
}

const textRankZero = "ERR RANK can't be zero: use 1 to start from the first match, " +
	"2 from the second ... or use negative to start from the end of the list"

func lpos(s *kv.Stage) kv.Reply {
	rank, count, limit, counted := int64(1), int64(1), int64(0), false
	for rest := s.Args[2:]; len(rest) > 0; rest = rest[2:] {
		switch {
		case len(rest) < 2:
			return s.Fail(kv.TextSyntax)
		case kv.IsWord(rest[0], "RANK"):
			if rank = s.Negatable(rest[1]); rank == 0 {
				s.Fail(textRankZero)
			}
		case kv.IsWord(rest[0], "COUNT"):
			count, counted = s.IntFrom(rest[1], 0, "ERR COUNT can't be negative"), true
		case kv.IsWord(rest[0], "MAXLEN"):
			limit = s.IntFrom(rest[1], 0, "ERR MAXLEN can't be negative")
		default:
			return s.Fail(kv.TextSyntax)
		}
	}
	l := openList(s, s.Args[0])
	if limit == 0 {
		l.BeginSearch()
	}
	find := func(add func(kv.Reply)) {
		skip, found := max(rank, -rank), int64(0)
		l.indexes(rank < 0, cmp.Or(limit, math.MaxInt64), s.Args[1], func(index int64) bool {
			if skip--; skip > 0 {
				return true
			}
			s.Hold(0)
			add(kv.IntReply(index))
			found++
			return found != count
		})
	}
	if counted {
		return l.List(kv.Listing{Kind: kv.Array, Fill: find})
	}
	var index kv.Reply
	find(func(p kv.Reply) { index = p })
	return index
}
