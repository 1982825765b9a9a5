// Package zset implements sorted sets.
package zset

import (
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/kv/dict"
	"shardkv/internal/version"
)

// The left side of a sorted set has its lowest scores.
var Commands = []kv.Spec{
	{Op: 160, Version: version.V2, Name: "zadd", Arity: -4, Flags: kv.FlagsGrow | kv.FlagWakes | kv.FlagFast, Keys: kv.OneKey, Run: zaddOptions{}.run,
		RowsPerArg: 1,
		Event:      kv.EventZAdd,
		Doc: kv.Doc{Group: "sorted-set", Since: "1.2.0", Syntax: "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]",
			Summary: "Stores members with their scores and counts the new ones."}},
	{Op: 161, Version: version.V2, Name: "zincrby", Arity: 4, Flags: kv.FlagsGrow | kv.FlagWakes | kv.FlagFast, Keys: kv.OneKey,
		Run: zaddOptions{incr: true}.run, Event: kv.EventZIncr,
		Doc: kv.Doc{Group: "sorted-set", Since: "1.2.0", Syntax: "key x member", Summary: "Adds x to a member's score."}},
	{Op: 162, Version: version.V2, Name: "zrem", Arity: -3, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey, Run: zrem, Event: kv.EventZRem,
		RowsPerArg: 2,
		Doc:        kv.Doc{Group: "sorted-set", Since: "1.2.0", Syntax: "key member [member ...]", Summary: "Removes members and counts those that existed."}},
	{Op: 163, Version: version.V2, Name: "zcard", Arity: 2, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: kv.LengthOf(kv.ZSet),
		Doc: kv.Doc{Group: "sorted-set", Since: "1.2.0", Syntax: "key", Summary: "Counts the members."}},
	{Op: 164, Version: version.V2, Name: "zscore", Arity: 3, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: zscore,
		Doc: kv.Doc{Group: "sorted-set", Since: "1.2.0", Syntax: "key member", Summary: "Reads a member's score."}},
	{Op: 165, Version: version.V2, Name: "zmscore", Arity: -3, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: zmscore,
		Doc: kv.Doc{Group: "sorted-set", Since: "6.2.0", Syntax: "key member [member ...]", Summary: "Reads several scores."}},
	{Op: 166, Version: version.V2, Name: "zrank", Arity: -3, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: zrank(kv.Left),
		Doc: kv.Doc{Group: "sorted-set", Since: "2.0.0", Syntax: "key member [WITHSCORE]", Summary: "Counts the members below one."}},
	{Op: 167, Version: version.V2, Name: "zrevrank", Arity: -3, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: zrank(kv.Right),
		Doc: kv.Doc{Group: "sorted-set", Since: "2.0.0", Syntax: "key member [WITHSCORE]", Summary: "Counts the members above one."}},
	{Op: 168, Version: version.V2, Name: "zcount", Arity: 4, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: onWindow(byScore, zset.count),
		Doc: kv.Doc{Group: "sorted-set", Since: "2.0.0", Syntax: "key min max", Summary: "Counts the members between two scores."}},
	{Op: 169, Version: version.V2, Name: "zlexcount", Arity: 4, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: onWindow(byLex, zset.count),
		Doc: kv.Doc{Group: "sorted-set", Since: "2.8.9", Syntax: "key min max", Summary: "Counts the members between two strings, where all scores are equal."}},
	{Op: 170, Version: version.V2, Name: "zrange", Arity: -4, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: rangeQuery{}.run,
		Doc: kv.Doc{Group: "sorted-set", Since: "1.2.0", Syntax: "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
			Summary: "Lists the members between two ranks, scores or strings."}},
	{Op: 171, Version: version.V2, Name: "zrevrange", Arity: -4, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: zrangeBy(byRank, kv.Right),
		Doc: kv.Doc{Group: "sorted-set", Since: "1.2.0", Syntax: "key start stop [WITHSCORES]", Summary: "The same as ZRANGE with REV."}},
	{Op: 172, Version: version.V2, Name: "zrangebyscore", Arity: -4, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: zrangeBy(byScore, kv.Left),
		Doc: kv.Doc{Group: "sorted-set", Since: "1.0.5", Syntax: "key min max [WITHSCORES] [LIMIT offset count]", Summary: "The same as ZRANGE with BYSCORE."}},
	{Op: 173, Version: version.V2, Name: "zrevrangebyscore", Arity: -4, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: zrangeBy(byScore, kv.Right),
		Doc: kv.Doc{Group: "sorted-set", Since: "2.2.0", Syntax: "key max min [WITHSCORES] [LIMIT offset count]", Summary: "The same as ZRANGE with BYSCORE REV."}},
	{Op: 174, Version: version.V2, Name: "zrangebylex", Arity: -4, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: zrangeBy(byLex, kv.Left),
		Doc: kv.Doc{Group: "sorted-set", Since: "2.8.9", Syntax: "key min max [LIMIT offset count]", Summary: "The same as ZRANGE with BYLEX."}},
	{Op: 175, Version: version.V2, Name: "zrevrangebylex", Arity: -4, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: zrangeBy(byLex, kv.Right),
		Doc: kv.Doc{Group: "sorted-set", Since: "2.8.9", Syntax: "key max min [LIMIT offset count]", Summary: "The same as ZRANGE with BYLEX REV."}},
	{Op: 176, Version: version.V2, Name: "zrangestore", Arity: -5, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.TwoKeys,
		Run: zrangestore, Weight: kv.WeighCopy, Event: kv.EventZRangeStore,
		Doc: kv.Doc{Group: "sorted-set", Since: "6.2.0", Syntax: "destination source start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count]", Summary: "Stores the result of ZRANGE."}},
	{Op: 177, Version: version.V2, Name: "zremrangebyrank", Arity: 4, Flags: kv.FlagWrite, Keys: kv.OneKey,
		Run: onWindow(byRank, zset.removeWindow), Weight: kv.WeighRewrite, Event: kv.EventZRemRangeByRank,
		Doc: kv.Doc{Group: "sorted-set", Since: "2.0.0", Syntax: "key start stop", Summary: "Removes the members between two ranks."}},
	{Op: 178, Version: version.V2, Name: "zremrangebyscore", Arity: 4, Flags: kv.FlagWrite, Keys: kv.OneKey,
		Run: onWindow(byScore, zset.removeWindow), Weight: kv.WeighRewrite, Event: kv.EventZRemRangeByScore,
		Doc: kv.Doc{Group: "sorted-set", Since: "1.2.0", Syntax: "key min max", Summary: "Removes the members between two scores."}},
	{Op: 179, Version: version.V2, Name: "zremrangebylex", Arity: 4, Flags: kv.FlagWrite, Keys: kv.OneKey,
		Run: onWindow(byLex, zset.removeWindow), Weight: kv.WeighRewrite, Event: kv.EventZRemRangeByLex,
		Doc: kv.Doc{Group: "sorted-set", Since: "2.8.9", Syntax: "key min max", Summary: "Removes the members between two strings, where all scores are equal."}},
	{Op: 180, Version: version.V2, Name: "zpopmin", Arity: -2, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey,
		Run: zpop(kv.Left), Alone: kv.Command.IsWrite, Event: kv.EventZPopMin,
		Waits: kv.Wait{Type: kv.ZSet},
		Doc:   kv.Doc{Group: "sorted-set", Since: "5.0.0", Syntax: "key [count]", Summary: "Takes out the lowest members."}},
	{Op: 181, Version: version.V2, Name: "zpopmax", Arity: -2, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey,
		Run: zpop(kv.Right), Alone: kv.Command.IsWrite, Event: kv.EventZPopMax,
		Waits: kv.Wait{Type: kv.ZSet},
		Doc:   kv.Doc{Group: "sorted-set", Since: "5.0.0", Syntax: "key [count]", Summary: "Takes out the highest members."}},
	{Op: 182, Version: version.V2, Name: "zmpop", Arity: -4, Flags: kv.FlagWrite, FindKeys: kv.CountedKeys(0), Run: zmpop(0), Alone: kv.Command.IsWrite,
		Waits: kv.Wait{Type: kv.ZSet, Counted: true},
		Doc:   kv.Doc{Group: "sorted-set", Since: "7.0.0", Syntax: "numkeys key [key ...] MIN | MAX [COUNT n]", Summary: "Takes members from the first sorted set that has any."}},
	{Op: 183, Version: version.V2, Name: "bzpopmin", Arity: -3, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.AllButLast,
		Run: bzpop(kv.Left), Alone: kv.Command.IsWrite, Timeout: kv.SecondsAt(-1),
		Waits: kv.Wait{Type: kv.ZSet}, Event: kv.EventZPopMin,
		Doc: kv.Doc{Group: "sorted-set", Since: "5.0.0", Syntax: "key [key ...] timeout", Summary: "Takes the lowest member of the first sorted set that has one, or waits for it."}},
	{Op: 184, Version: version.V2, Name: "bzpopmax", Arity: -3, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.AllButLast,
		Run: bzpop(kv.Right), Alone: kv.Command.IsWrite, Timeout: kv.SecondsAt(-1),
		Waits: kv.Wait{Type: kv.ZSet}, Event: kv.EventZPopMax,
		Doc: kv.Doc{Group: "sorted-set", Since: "5.0.0", Syntax: "key [key ...] timeout", Summary: "Like BZPOPMIN, for the highest member."}},
	{Op: 185, Version: version.V2, Name: "bzmpop", Arity: -5, Flags: kv.FlagWrite, FindKeys: kv.CountedKeys(1),
		Run: zmpop(1), Alone: kv.Command.IsWrite, Timeout: kv.SecondsAt(0),
		Waits: kv.Wait{Type: kv.ZSet, Counted: true},
		Doc:   kv.Doc{Group: "sorted-set", Since: "7.0.0", Syntax: "timeout numkeys key [key ...] MIN | MAX [COUNT n]", Summary: "Like ZMPOP, and waits for a member."}},
	{Op: 186, Version: version.V2, Name: "zrandmember", Arity: -2, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: zrandmember,
		Doc: kv.Doc{Group: "sorted-set", Since: "6.2.0", Syntax: "key [count [WITHSCORES]]", Summary: "Picks members at random. A negative count allows repeats."}},
	{Op: 187, Version: version.V2, Name: "zscan", Arity: -3, Flags: kv.FlagReadOnly, Keys: kv.OneKey, Run: dict.ScanOf(kv.ZSet, scannedScores),
		Doc: kv.Doc{Group: "sorted-set", Since: "2.8.0", Syntax: "key cursor [MATCH pattern] [COUNT n]", Summary: "Walks the members and scores."}},
	{Op: 188, Version: version.V2, Name: "zunion", Arity: -3, Flags: kv.FlagReadOnly, FindKeys: kv.CountedKeys(0),
		Run: combineZSets((*combination).union, "WEIGHTS", "AGGREGATE"),
		Doc: kv.Doc{Group: "sorted-set", Since: "6.2.0", Syntax: "numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX] [WITHSCORES]",
			Summary: "Lists the members that any of the sets has."}},
	{Op: 189, Version: version.V2, Name: "zunionstore", Arity: -4, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.OneKey, FindKeys: destinationAndInputs, Weight: kv.WeighCopy,
		Run: storeZSets((*combination).union, "WEIGHTS", "AGGREGATE"), Event: kv.EventZUnionStore,
		Doc: kv.Doc{Group: "sorted-set", Since: "2.0.0", Syntax: "destination numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX]",
			Summary: "Stores the result of ZUNION."}},
	{Op: 190, Version: version.V2, Name: "zinter", Arity: -3, Flags: kv.FlagReadOnly, FindKeys: kv.CountedKeys(0),
		Run: combineZSets((*combination).intersection, "WEIGHTS", "AGGREGATE"),
		Doc: kv.Doc{Group: "sorted-set", Since: "6.2.0", Syntax: "numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX] [WITHSCORES]",
			Summary: "Lists the members that all the sets have."}},
	{Op: 191, Version: version.V2, Name: "zinterstore", Arity: -4, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.OneKey, FindKeys: destinationAndInputs, Weight: kv.WeighCopy,
		Run: storeZSets((*combination).intersection, "WEIGHTS", "AGGREGATE"), Event: kv.EventZInterStore,
		Doc: kv.Doc{Group: "sorted-set", Since: "2.0.0", Syntax: "destination numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX]",
			Summary: "Stores the result of ZINTER."}},
	{Op: 192, Version: version.V2, Name: "zdiff", Arity: -3, Flags: kv.FlagReadOnly, FindKeys: kv.CountedKeys(0),
		Run: combineZSets((*combination).difference),
		Doc: kv.Doc{Group: "sorted-set", Since: "6.2.0", Syntax: "numkeys key [key ...] [WITHSCORES]", Summary: "Lists the members that only the first set has."}},
	{Op: 193, Version: version.V2, Name: "zdiffstore", Arity: -4, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.OneKey, FindKeys: destinationAndInputs, Weight: kv.WeighCopy,
		Run: storeZSets((*combination).difference), Event: kv.EventZDiffStore,
		Doc: kv.Doc{Group: "sorted-set", Since: "6.2.0", Syntax: "destination numkeys key [key ...]", Summary: "Stores the result of ZDIFF."}},
	{Op: 194, Version: version.V2, Name: "zintercard", Arity: -3, Flags: kv.FlagReadOnly, FindKeys: kv.CountedKeys(0), Run: zintercard,
		Doc: kv.Doc{Group: "sorted-set", Since: "7.0.0", Syntax: "numkeys key [key ...] [LIMIT n]", Summary: "Counts the result of ZINTER, up to a limit."}},
}

type zaddOptions struct{ nx, xx, gt, lt, ch, incr bool }

// set turns on the option that a word names, if it names one.
func (o *zaddOptions) set(word []byte) bool {
	switch {
	case kv.IsWord(word, "NX"):
		o.nx = true
	case kv.IsWord(word, "XX"):
		o.xx = true
	case kv.IsWord(word, "GT"):
		o.gt = true
	case kv.IsWord(word, "LT"):
		o.lt = true
	case kv.IsWord(word, "CH"):
		o.ch = true
	case kv.IsWord(word, "INCR"):
		o.incr = true
	default:
		return false
	}
	return true
}

func zaddArgs(s *kv.Stage, o *zaddOptions) []scored {
	args := s.Args[1:]
	for len(args) > 0 && o.set(args[0]) {
		args = args[1:]
	}
	switch {
	case len(args) == 0 || len(args)%2 == 1:
		s.Fail(kv.TextSyntax)
	case o.nx && o.xx:
		s.Fail("ERR XX and NX options at the same time are not compatible")
	case o.nx && (o.gt || o.lt) || o.gt && o.lt:
		s.Fail("ERR GT, LT, and/or NX options at the same time are not compatible")
	case o.incr && len(args) > 2:
		s.Fail("ERR INCR option supports a single increment-element pair")
	}
	members := make([]scored, len(args)/2)
	for i := range members {
		members[i] = scored{args[2*i+1], scoreArg(s, args[2*i], kv.TextNotFloat)}
	}
	return members
}

func (o zaddOptions) run(s *kv.Stage) kv.Reply {
	members := zaddArgs(s, &o)
	z := openZSet(s, s.Args[0])
	if s.Failed() {
		return kv.Reply{}
	}
	z.Prefetch(len(members), func(i int) []byte { return dict.EntrySub(members[i].member) })
	var n int64
	for _, e := range members {
		switch score, outcome := z.upsert(e, o); {
		case o.incr && outcome == memberSkipped:
			return kv.Reply{}
		case o.incr:
			if outcome != memberUnchanged {
				z.Notify(kv.EventZIncr)
			}
			return scoreReply(score)
		case outcome == memberAdded, outcome == memberChanged && o.ch:
			n++
		}
	}
	return kv.IntReply(n)
}

type upsertOutcome uint8

const (
	memberSkipped upsertOutcome = iota
	memberUnchanged
	memberChanged
	memberAdded
)

// upsert stores a member as far as the options allow, and returns its new score.
func (z zset) upsert(e scored, o zaddOptions) (float64, upsertOutcome) {
	old, found := z.scoreOf(e.member)
	if found && o.incr {
		e.score += old
	}
	switch {
	case found && o.nx, !found && o.xx:
	case !found:
		z.addNew(e)
		return e.score, memberAdded
	case math.IsNaN(e.score):
		z.Stage.Fail("ERR resulting score is not a number (NaN)")
	case o.gt && e.score <= old, o.lt && e.score >= old:
	case e.score == old:
		return e.score, memberUnchanged
	default:
		z.rescore(scored{e.member, old}, e.score)
		return e.score, memberChanged
	}
	return 0, memberSkipped
}

func zrem(s *kv.Stage) kv.Reply {
	z := openZSet(s, s.Args[0])
	before := z.Len
	z.PrefetchNames(s.Args[1:])
	for _, member := range s.Args[1:] {
		if score, ok := z.scoreOf(member); ok {
			z.removeRun(scored{member, score})
		}
	}
	return kv.IntReply(before - z.Len)
}

func zscore(s *kv.Stage) kv.Reply { return zmscore(s).Items[0] }

func zmscore(s *kv.Stage) kv.Reply {
	z, items := openZSet(s, s.Args[0]), make([]kv.Reply, len(s.Args)-1)
	z.PrefetchNames(s.Args[1:])
	for i, member := range s.Args[1:] {
		if score, ok := z.scoreOf(member); ok {
			items[i] = scoreReply(score)
		}
	}
	return kv.ArrayOf(items...)
}

// pop removes members from one end and returns them and their scores, in turns.
func (z zset) pop(from kv.Side, count int64) []kv.Reply {
	members := z.members(fromEnd(from == kv.Right, count))
	if len(members) == 0 && min(count, z.Len) > 0 {
		z.Stage.RowsMissing()
	}
	z.removeRun(members...)
	return scoredReply(members, true).Items
}

func zpop(from kv.Side) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		if len(s.Args) > 2 {
			return s.Fail(kv.TextSyntax)
		} else if len(s.Args) == 1 {
			return kv.ArrayOf(openZSet(s, s.Args[0]).pop(from, 1)...)
		}
		count := s.IntFrom(s.Args[1], 0, kv.TextPositive)
		return kv.Reply{Kind: kv.Pairs, Items: openZSet(s, s.Args[0]).pop(from, count)}
	}
}

func bzpop(from kv.Side) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		last := len(s.Args) - 1
		s.Timeout(s.Args[last])
		for _, key := range s.Args[:last] {
			if items := openZSet(s, key).pop(from, 1); len(items) > 0 {
				return kv.ArrayOf(kv.BulkReply(key), items[0], items[1])
			}
		}
		return kv.Reply{Kind: kv.NilArray}
	}
}

func zmpop(numKeysAt int) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		keys, from, count := s.MultiPopArgs(numKeysAt, "MIN", "MAX")
		for _, key := range keys {
			var pairs []kv.Reply
			z := openZSet(s, key)
			for pair := range slices.Chunk(z.pop(from, count), 2) {
				pairs = append(pairs, kv.ArrayOf(pair...))
			}
			if len(pairs) > 0 {
				z.Notify(from.Pick(kv.EventZPopMin, kv.EventZPopMax))
				return kv.ArrayOf(kv.BulkReply(key), kv.ArrayOf(pairs...))
			}
		}
		return kv.Reply{Kind: kv.NilArray}
	}
}

func zrandmember(s *kv.Stage) kv.Reply {
	if len(s.Args) == 1 {
		return kv.FirstOrNil(dict.Names(openZSet(s, s.Args[0]).Sample(1)))
	}
	count, withScores := s.SampleOptions("WITHSCORES")
	z := openZSet(s, s.Args[0])
	switch {
	case s.Paged() && withScores:
		return z.ListSample(kv.Pairs, count, dict.NameColumn, func(_ *kv.Stage, _, value []byte) kv.Reply { return scoreReply(readScore(value)) })
	case s.Paged():
		return z.ListSample(kv.Array, count, dict.NameColumn)
	case count >= z.Len:
		return scoredReply(z.members(fromEnd(true, count)), withScores)
	}
	return scoredReply(scoredEntries(z.Sample(count)), withScores)
}

func scoredEntries(entries []dict.Entry) []scored {
	members := make([]scored, len(entries))
	for i, e := range entries {
		members[i] = scored{e.Name, readScore(e.Value)}
	}
	return members
}

// scannedScores is a page of ZSCAN, whose scores are strings in RESP3 too.
func scannedScores(entries []dict.Entry) (items []kv.Reply) {
	members := scoredEntries(entries)
	slices.SortFunc(members, scored.compare)
	for _, e := range members {
		items = append(items, kv.BulkReply(e.member), kv.BulkReply(scoreText(e.score)))
	}
	return items
}

func scoredReply(members []scored, withScores bool) kv.Reply {
	p, each := kv.Reply{Kind: kv.Array}, 1
	if withScores {
		p.Kind, each = kv.Pairs, 2
	}
	p.Items = make([]kv.Reply, 0, each*len(members))
	for _, e := range members {
		if p.Items = append(p.Items, kv.BulkReply(e.member)); withScores {
			p.Items = append(p.Items, scoreReply(e.score))
		}
	}
	return p
}
