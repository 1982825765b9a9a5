package dict

import (
	"cmp"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// SetCommands are those on sets. A set is a Dict whose values are only sequence numbers.
var SetCommands = []kv.Spec{
	{Op: 130, Version: version.V2, Name: "sadd", Arity: -3, Flags: kv.FlagsGrow | kv.FlagFast, Keys: kv.OneKey, Run: sadd, Event: kv.EventSAdd,
		RowsPerArg: 1,
		Doc:        kv.Doc{Group: "set", Since: "1.0.0", Syntax: "key member [member ...]", Summary: "Adds members and counts the new ones."}},
	{Op: 131, Version: version.V2, Name: "srem", Arity: -3, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey, Run: deleteFrom(kv.Set), Event: kv.EventSRem,
		RowsPerArg: 1,
		Doc:        kv.Doc{Group: "set", Since: "1.0.0", Syntax: "key member [member ...]", Summary: "Removes members and counts those that existed."}},
	{Op: 132, Version: version.V2, Name: "scard", Arity: 2, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: kv.LengthOf(kv.Set),
		Doc: kv.Doc{Group: "set", Since: "1.0.0", Syntax: "key", Summary: "Counts the members."}},
	{Op: 133, Version: version.V2, Name: "sismember", Arity: 3, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: memberOf(kv.Set),
		Doc: kv.Doc{Group: "set", Since: "1.0.0", Syntax: "key member", Summary: "Tells whether the set has a member."}},
	{Op: 134, Version: version.V2, Name: "smismember", Arity: -3, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: smismember,
		Doc: kv.Doc{Group: "set", Since: "6.2.0", Syntax: "key member [member ...]", Summary: "Like SISMEMBER, for several."}},
	{Op: 135, Version: version.V2, Name: "smembers", Arity: 2, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: smembers,
		Doc: kv.Doc{Group: "set", Since: "1.0.0", Syntax: "key", Summary: "Lists the members."}},
	{Op: 136, Version: version.V2, Name: "spop", Arity: -2, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey, Run: spop, Alone: kv.Command.IsWrite,
		Event: kv.EventSPop,
		Waits: kv.Wait{Type: kv.Set},
		Doc:   kv.Doc{Group: "set", Since: "1.0.0", Syntax: "key [count]", Summary: "Takes out members at random."}},
	{Op: 137, Version: version.V2, Name: "srandmember", Arity: -2, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: srandmember,
		Doc: kv.Doc{Group: "set", Since: "1.0.0", Syntax: "key [count]", Summary: "Picks members at random. A negative count allows repeats."}},
	{Op: 138, Version: version.V2, Name: "smove", Arity: 4, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.TwoKeys, Run: smove,
		Doc: kv.Doc{Group: "set", Since: "1.0.0", Syntax: "source destination member", Summary: "Transfers a member to another set."}},
	{Op: 139, Version: version.V2, Name: "sscan", Arity: -3, Flags: kv.FlagReadOnly, Keys: kv.OneKey, Run: ScanOf(kv.Set, orderedMembers),
		Doc: kv.Doc{Group: "set", Since: "2.8.0", Syntax: "key cursor [MATCH pattern] [COUNT n]", Summary: "Walks the members."}},
	{Op: 140, Version: version.V2, Name: "sunion", Arity: -2, Flags: kv.FlagReadOnly, Keys: kv.AllKeys, Run: combineSets(setUnion),
		Doc: kv.Doc{Group: "set", Since: "1.0.0", Syntax: "key [key ...]", Summary: "Lists the members that any of the sets has."}},
	{Op: 141, Version: version.V2, Name: "sinter", Arity: -2, Flags: kv.FlagReadOnly, Keys: kv.AllKeys, Run: combineSets(setIntersection),
		Doc: kv.Doc{Group: "set", Since: "1.0.0", Syntax: "key [key ...]", Summary: "Lists the members that all the sets have."}},
	{Op: 142, Version: version.V2, Name: "sdiff", Arity: -2, Flags: kv.FlagReadOnly, Keys: kv.AllKeys, Run: combineSets(setDifference),
		Doc: kv.Doc{Group: "set", Since: "1.0.0", Syntax: "key [key ...]", Summary: "Lists the members that only the first set has."}},
	{Op: 143, Version: version.V2, Name: "sunionstore", Arity: -3, Flags: kv.FlagsGrow, Keys: kv.AllKeys, Run: storeSets(setUnion), Weight: kv.WeighCopy,
		Event: kv.EventSUnionStore,
		Doc:   kv.Doc{Group: "set", Since: "1.0.0", Syntax: "destination key [key ...]", Summary: "Stores the result of SUNION."}},
	{Op: 144, Version: version.V2, Name: "sinterstore", Arity: -3, Flags: kv.FlagsGrow, Keys: kv.AllKeys,
		Run: storeSets(setIntersection), Weight: kv.WeighCopy, Event: kv.EventSInterStore,
		Doc: kv.Doc{Group: "set", Since: "1.0.0", Syntax: "destination key [key ...]", Summary: "Stores the result of SINTER."}},
	{Op: 145, Version: version.V2, Name: "sdiffstore", Arity: -3, Flags: kv.FlagsGrow, Keys: kv.AllKeys,
		Run: storeSets(setDifference), Weight: kv.WeighCopy, Event: kv.EventSDiffStore,
		Doc: kv.Doc{Group: "set", Since: "1.0.0", Syntax: "destination key [key ...]", Summary: "Stores the result of SDIFF."}},
	{Op: 146, Version: version.V2, Name: "sintercard", Arity: -3, Flags: kv.FlagReadOnly, FindKeys: kv.CountedKeys(0), Run: sintercard,
		Doc: kv.Doc{Group: "set", Since: "7.0.0", Syntax: "numkeys key [key ...] [LIMIT n]", Summary: "Counts the result of SINTER, up to a limit."}},
}

func openSet(s *kv.Stage, key []byte) Dict { return Dict{s.Open(key, kv.Set)} }

func openSets(s *kv.Stage, keys [][]byte) []Dict {
	sets := make([]Dict, len(keys))
	for i, key := range keys {
		sets[i] = openSet(s, key)
	}
	return sets
}

func (d Dict) addMembers(members ...[]byte) (added int64) {
	d.PrefetchNames(members)
	for _, m := range members {
		if !d.Has(m) {
			d.addLast(m, nil)
			added++
		}
	}
	return added
}

func sadd(s *kv.Stage) kv.Reply { return kv.IntReply(openSet(s, s.Args[0]).addMembers(s.Args[1:]...)) }

func smismember(s *kv.Stage) kv.Reply {
	set, items := openSet(s, s.Args[0]), make([]kv.Reply, len(s.Args)-1)
	set.PrefetchNames(s.Args[1:])
	for i, m := range s.Args[1:] {
		items[i] = kv.FlagReply(set.Has(m))
	}
	return kv.ArrayOf(items...)
}

func smembers(s *kv.Stage) kv.Reply {
	set := openSet(s, s.Args[0])
	// Sorting holds each member with its sequence number, which may pass the limit before the reply does.
	sortedBytes := set.Bytes + set.Len*(kv.ReplyOverhead-nameOffset)
	if set.large() || s.Paged() && sortedBytes > kv.MaxReply {
		return set.ListSample(kv.SetOf, set.Len, NameColumn)
	}
	return kv.Reply{Kind: kv.SetOf, Items: orderedMembers(set.all())}
}

func spop(s *kv.Stage) kv.Reply {
	count := int64(1)
	if len(s.Args) > 2 {
		return s.Fail(kv.TextSyntax)
	} else if len(s.Args) == 2 {
		count = s.IntFrom(s.Args[1], 0, kv.TextPositive)
	}
	set := openSet(s, s.Args[0])
	entries := set.Sample(count)
	for _, e := range entries {
		set.Drop(e.Name, e.Value)
	}
	if len(s.Args) == 1 {
		return kv.FirstOrNil(Names(entries))
	}
	return kv.Reply{Kind: kv.SetOf, Items: orderedMembers(entries)}
}

func srandmember(s *kv.Stage) kv.Reply {
	if len(s.Args) > 2 {
		return s.Fail(kv.TextSyntax)
	} else if len(s.Args) == 1 {
		return kv.FirstOrNil(Names(openSet(s, s.Args[0]).Sample(1)))
	}
	count := s.Negatable(s.Args[1])
	if s.Paged() {
		return openSet(s, s.Args[0]).ListSample(kv.Array, count, NameColumn)
	}
	entries := openSet(s, s.Args[0]).Sample(count)
	if count < 0 {
		return kv.ArrayOf(Names(entries)...)
	}
	return kv.ArrayOf(orderedMembers(entries)...)
}

func smove(s *kv.Stage) kv.Reply {
	from, member := openSet(s, s.Args[0]), s.Args[2]
	if from.Len == 0 {
		return kv.IntReply(0)
	}
	to, found := openSet(s, s.Args[1]), from.Has(member)
	if found && from != to {
		from.delete(member)
		if from.Notify(kv.EventSRem); to.addMembers(member) > 0 {
			to.Notify(kv.EventSAdd)
		}
	}
	return kv.FlagReply(found)
}

// setOperation calls fn once for each member of its result, until fn returns false.
type setOperation func(sets []Dict, fn func(name, value []byte) bool)

func setUnion(sets []Dict, fn func(name, value []byte) bool) {
	seen := map[string]bool{}
	for i, set := range sets {
		if slices.Contains(sets[:i], set) {
			continue
		}
		set.Each(func(name, value []byte) bool {
			if seen[string(name)] {
				return true
			} else if i < len(sets)-1 {
				seen[string(name)] = true
			}
			return fn(name, value)
		})
	}
}

func setIntersection(sets []Dict, fn func(name, value []byte) bool) { intersect(sets, 0, fn) }

// intersect is setIntersection for an fn that stops after limit members, unless that is 0.
func intersect(sets []Dict, limit int64, fn func(name, value []byte) bool) {
	slices.SortStableFunc(sets, func(a, b Dict) int { return cmp.Compare(a.Len, b.Len) })
	if limit == 0 {
		sets[0].PrefetchIn(sets[1:], true)
	}
	sets[0].Each(func(name, value []byte) bool {
		return slices.ContainsFunc(sets[1:], func(d Dict) bool { return !d.Has(name) }) || fn(name, value)
	})
}

func setDifference(sets []Dict, fn func(name, value []byte) bool) {
	others := slices.DeleteFunc(sets[1:], func(d Dict) bool { return d.Len == 0 })
	sets[0].PrefetchIn(others, false)
	sets[0].Each(func(name, value []byte) bool {
		return slices.ContainsFunc(others, func(d Dict) bool { return d.Has(name) }) || fn(name, value)
	})
}

func (op setOperation) members(sets []Dict) []kv.Reply {
	var entries []Entry
	op(sets, func(name, value []byte) bool {
		entries = append(entries, sets[0].keep(name, value))
		return true
	})
	return orderedMembers(entries)
}

func combineSets(op setOperation) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply { return kv.Reply{Kind: kv.SetOf, Items: op.members(openSets(s, s.Args))} }
}

func storeSets(op setOperation) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		members := op.members(openSets(s, s.Args[1:]))
		result := Dict{s.Replace(s.Args[0], kv.Set)}
		for _, m := range members {
			result.addLast(m.Data, nil)
		}
		return kv.IntReply(result.Len)
	}
}

func sintercard(s *kv.Stage) kv.Reply {
	keys := s.IntFrom(s.Args[0], 1, kv.TextNumKeys)
	if keys == 0 || keys >= int64(len(s.Args)) {
		return s.Fail("ERR Number of keys can't be greater than number of args")
	}
	var n, limit int64
	for rest := s.Args[1+keys:]; len(rest) > 0; rest = rest[2:] {
		if len(rest) < 2 || !kv.IsWord(rest[0], "LIMIT") {
			return s.Fail(kv.TextSyntax)
		}
		limit = s.IntFrom(rest[1], 0, "ERR LIMIT can't be negative")
	}
	intersect(openSets(s, s.Args[1:1+keys]), limit, func(_, _ []byte) bool {
		n++
		return n != limit
	})
	return kv.IntReply(n)
}

// maxIntSet is the size up to which Redis keeps a set of integers sorted.
const maxIntSet = 512

func orderedMembers(entries []Entry) []kv.Reply {
	if len(entries) > maxIntSet || slices.ContainsFunc(entries, func(e Entry) bool { _, ok := kv.ParseInt(e.Name); return !ok }) {
		return Names(inInsertionOrder(entries))
	}
	slices.SortFunc(entries, func(a, b Entry) int {
		x, _ := kv.ParseInt(a.Name)
		y, _ := kv.ParseInt(b.Name)
		return cmp.Compare(x, y)
	})
	return Names(entries)
}
