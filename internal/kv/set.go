package kv

import (
	"cmp"
	"slices"
)

// A set is a dict whose values are only sequence numbers.
var setCommands = []Spec{
	{Name: "sadd", Arity: -3, Flags: grows | FlagFast, Keys: oneKey, run: (*stage).sadd,
		Doc: Doc{"set", "1.0.0", "key member [member ...]", "Adds members and counts the new ones."}},
	{Name: "srem", Arity: -3, Flags: FlagWrite | FlagFast, Keys: oneKey, run: deleteFrom(Set),
		Doc: Doc{"set", "1.0.0", "key member [member ...]", "Removes members and counts those that existed."}},
	{Name: "scard", Arity: 2, Flags: fastRead, Keys: oneKey, run: lengthOf(Set),
		Doc: Doc{"set", "1.0.0", "key", "Counts the members."}},
	{Name: "sismember", Arity: 3, Flags: fastRead, Keys: oneKey, run: memberOf(Set),
		Doc: Doc{"set", "1.0.0", "key member", "Tells whether the set has a member."}},
	{Name: "smismember", Arity: -3, Flags: fastRead, Keys: oneKey, run: (*stage).smismember,
		Doc: Doc{"set", "6.2.0", "key member [member ...]", "Like SISMEMBER, for several."}},
	{Name: "smembers", Arity: 2, Flags: FlagReadOnly, Keys: oneKey, run: combineSets(setUnion),
		Doc: Doc{"set", "1.0.0", "key", "Lists the members."}},
	{Name: "spop", Arity: -2, Flags: FlagWrite | FlagFast, Keys: oneKey, run: (*stage).spop, alone: Command.IsWrite,
		Doc: Doc{"set", "1.0.0", "key [count]", "Takes out members at random."}},
	{Name: "srandmember", Arity: -2, Flags: FlagReadOnly, Keys: oneKey, run: (*stage).srandmember,
		Doc: Doc{"set", "1.0.0", "key [count]", "Picks members at random. A negative count allows repeats."}},
	{Name: "smove", Arity: 4, Flags: FlagWrite | FlagFast, Keys: twoKeys, run: (*stage).smove,
		Doc: Doc{"set", "1.0.0", "source destination member", "Transfers a member to another set."}},
	{Name: "sscan", Arity: -3, Flags: FlagReadOnly, Keys: oneKey, run: scanOf(Set, orderedMembers),
		Doc: Doc{"set", "2.8.0", "key cursor [MATCH pattern] [COUNT n]", "Walks the members."}},
	{Name: "sunion", Arity: -2, Flags: FlagReadOnly, Keys: allKeys, run: combineSets(setUnion),
		Doc: Doc{"set", "1.0.0", "key [key ...]", "Lists the members that any of the sets has."}},
	{Name: "sinter", Arity: -2, Flags: FlagReadOnly, Keys: allKeys, run: combineSets(setIntersection),
		Doc: Doc{"set", "1.0.0", "key [key ...]", "Lists the members that all the sets have."}},
	{Name: "sdiff", Arity: -2, Flags: FlagReadOnly, Keys: allKeys, run: combineSets(setDifference),
		Doc: Doc{"set", "1.0.0", "key [key ...]", "Lists the members that only the first set has."}},
	{Name: "sunionstore", Arity: -3, Flags: grows, Keys: allKeys, run: storeSets(setUnion), weight: copies,
		Doc: Doc{"set", "1.0.0", "destination key [key ...]", "Stores the result of SUNION."}},
	{Name: "sinterstore", Arity: -3, Flags: grows, Keys: allKeys, run: storeSets(setIntersection), weight: copies,
		Doc: Doc{"set", "1.0.0", "destination key [key ...]", "Stores the result of SINTER."}},
	{Name: "sdiffstore", Arity: -3, Flags: grows, Keys: allKeys, run: storeSets(setDifference), weight: copies,
		Doc: Doc{"set", "1.0.0", "destination key [key ...]", "Stores the result of SDIFF."}},
	{Name: "sintercard", Arity: -3, Flags: FlagReadOnly, keys: countedKeys(0), run: (*stage).sintercard,
		Doc: Doc{"set", "7.0.0", "numkeys key [key ...] [LIMIT n]", "Counts the result of SINTER, up to a limit."}},
}

func (s *stage) openSet(key []byte) dict { return dict{s.open(key, Set)} }

func (s *stage) openSets(keys [][]byte) []dict {
	sets := make([]dict, len(keys))
	for i, key := range keys {
		sets[i] = s.openSet(key)
	}
	return sets
}

func (d dict) addMembers(members ...[]byte) (added int64) {
	for _, m := range members {
		if !d.has(m) {
			d.addLast(m, nil)
			added++
		}
	}
	return added
}

func (s *stage) sadd() Reply { return IntReply(s.openSet(s.args[0]).addMembers(s.args[1:]...)) }

func (s *stage) smismember() Reply {
	set, items := s.openSet(s.args[0]), make([]Reply, len(s.args)-1)
	for i, m := range s.args[1:] {
		items[i] = flagReply(set.has(m))
	}
	return arrayOf(items...)
}

func (s *stage) spop() Reply {
	count := int64(1)
	if len(s.args) > 2 {
		return s.fail(textSyntax)
	} else if len(s.args) == 2 {
		count = s.intFrom(s.args[1], 0, textPositive)
	}
	set := s.openSet(s.args[0])
	entries := set.sample(count)
	for _, e := range entries {
		set.drop(e.name, e.value)
	}
	if len(s.args) == 1 {
		return firstOrNil(names(entries))
	}
	return Reply{Kind: SetOf, Items: orderedMembers(entries)}
}

func (s *stage) srandmember() Reply {
	if len(s.args) > 2 {
		return s.fail(textSyntax)
	} else if len(s.args) == 1 {
		return firstOrNil(names(s.openSet(s.args[0]).sample(1)))
	}
	count := s.negatable(s.args[1])
	entries := s.openSet(s.args[0]).sample(count)
	if count < 0 {
		return arrayOf(names(entries)...)
	}
	return arrayOf(orderedMembers(entries)...)
}

func (s *stage) smove() Reply {
	from, member := s.openSet(s.args[0]), s.args[2]
	if from.Len == 0 {
		return IntReply(0)
	}
	to, found := s.openSet(s.args[1]), from.has(member)
	if found && from != to {
		from.delete(member)
		to.addMembers(member)
	}
	return flagReply(found)
}

// setOperation calls fn once for each member of its result, until fn returns false.
type setOperation func(sets []dict, fn func(name, value []byte) bool)

func setUnion(sets []dict, fn func(name, value []byte) bool) {
	seen := map[string]bool{}
	for i, set := range sets {
		if slices.Contains(sets[:i], set) {
			continue
		}
		set.each(func(name, value []byte) bool {
			if seen[string(name)] {
				return true
			} else if i < len(sets)-1 {
				seen[string(name)] = true
			}
			return fn(name, value)
		})
	}
}

func setIntersection(sets []dict, fn func(name, value []byte) bool) {
	slices.SortStableFunc(sets, func(a, b dict) int { return cmp.Compare(a.Len, b.Len) })
	sets[0].each(func(name, value []byte) bool {
		return slices.ContainsFunc(sets[1:], func(d dict) bool { return !d.has(name) }) || fn(name, value)
	})
}

func setDifference(sets []dict, fn func(name, value []byte) bool) {
	others := slices.DeleteFunc(sets[1:], func(d dict) bool { return d.Len == 0 })
	sets[0].each(func(name, value []byte) bool {
		return slices.ContainsFunc(others, func(d dict) bool { return d.has(name) }) || fn(name, value)
	})
}

func (op setOperation) members(sets []dict) []Reply {
	var entries []entry
	op(sets, func(name, value []byte) bool {
		entries = append(entries, sets[0].keep(name, value))
		return true
	})
	return orderedMembers(entries)
}

func combineSets(op setOperation) func(*stage) Reply {
	return func(s *stage) Reply { return Reply{Kind: SetOf, Items: op.members(s.openSets(s.args))} }
}

func storeSets(op setOperation) func(*stage) Reply {
	return func(s *stage) Reply {
		members := op.members(s.openSets(s.args[1:]))
		result := dict{s.replace(s.args[0], Set)}
		for _, m := range members {
			result.addLast(m.Data, nil)
		}
		return IntReply(result.Len)
	}
}

func (s *stage) sintercard() Reply {
	keys := s.intFrom(s.args[0], 1, textNumKeys)
	if keys == 0 || keys >= int64(len(s.args)) {
		return s.fail("ERR Number of keys can't be greater than number of args")
	}
	var n, limit int64
	for rest := s.args[1+keys:]; len(rest) > 0; rest = rest[2:] {
		if len(rest) < 2 || !is(rest[0], "LIMIT") {
			return s.fail(textSyntax)
		}
		limit = s.intFrom(rest[1], 0, "ERR LIMIT can't be negative")
	}
	setIntersection(s.openSets(s.args[1:1+keys]), func(_, _ []byte) bool {
		n++
		return n != limit
	})
	return IntReply(n)
}

// maxIntSet is the size up to which Redis keeps a set of integers sorted.
const maxIntSet = 512

func orderedMembers(entries []entry) []Reply {
	if len(entries) > maxIntSet || slices.ContainsFunc(entries, func(e entry) bool { _, ok := parseInt(e.name); return !ok }) {
		return names(inInsertionOrder(entries))
	}
	slices.SortFunc(entries, func(a, b entry) int {
		x, _ := parseInt(a.name)
		y, _ := parseInt(b.name)
		return cmp.Compare(x, y)
	})
	return names(entries)
}
