package kv

import (
	"math"
	"slices"
)

// The left side of a sorted set has its lowest scores.
var zsetCommands = []Spec{
	{Name: "zadd", Arity: -4, Flags: grows | FlagWakes | FlagFast, Keys: oneKey, run: zaddOptions{}.run,
		Doc: Doc{"sorted-set", "1.2.0", "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]",
			"Stores members with their scores and counts the new ones."}},
	{Name: "zincrby", Arity: 4, Flags: grows | FlagWakes | FlagFast, Keys: oneKey, run: zaddOptions{incr: true}.run,
		Doc: Doc{"sorted-set", "1.2.0", "key x member", "Adds x to a member's score."}},
	{Name: "zrem", Arity: -3, Flags: FlagWrite | FlagFast, Keys: oneKey, run: (*stage).zrem,
		Doc: Doc{"sorted-set", "1.2.0", "key member [member ...]", "Removes members and counts those that existed."}},
	{Name: "zcard", Arity: 2, Flags: fastRead, Keys: oneKey, run: lengthOf(ZSet),
		Doc: Doc{"sorted-set", "1.2.0", "key", "Counts the members."}},
	{Name: "zscore", Arity: 3, Flags: fastRead, Keys: oneKey, run: (*stage).zscore,
		Doc: Doc{"sorted-set", "1.2.0", "key member", "Reads a member's score."}},
	{Name: "zmscore", Arity: -3, Flags: fastRead, Keys: oneKey, run: (*stage).zmscore,
		Doc: Doc{"sorted-set", "6.2.0", "key member [member ...]", "Reads several scores."}},
	{Name: "zrank", Arity: -3, Flags: fastRead, Keys: oneKey, run: zrank(left),
		Doc: Doc{"sorted-set", "2.0.0", "key member [WITHSCORE]", "Counts the members below one."}},
	{Name: "zrevrank", Arity: -3, Flags: fastRead, Keys: oneKey, run: zrank(right),
		Doc: Doc{"sorted-set", "2.0.0", "key member [WITHSCORE]", "Counts the members above one."}},
	{Name: "zcount", Arity: 4, Flags: fastRead, Keys: oneKey, run: onWindow(byScore, zset.count),
		Doc: Doc{"sorted-set", "2.0.0", "key min max", "Counts the members between two scores."}},
	{Name: "zlexcount", Arity: 4, Flags: fastRead, Keys: oneKey, run: onWindow(byLex, zset.count),
		Doc: Doc{"sorted-set", "2.8.9", "key min max", "Counts the members between two strings, where all scores are equal."}},
	{Name: "zrange", Arity: -4, Flags: FlagReadOnly, Keys: oneKey, run: rangeQuery{}.run,
		Doc: Doc{"sorted-set", "1.2.0", "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
			"Lists the members between two ranks, scores or strings."}},
	{Name: "zrevrange", Arity: -4, Flags: FlagReadOnly, Keys: oneKey, run: zrangeBy(byRank, right),
		Doc: Doc{"sorted-set", "1.2.0", "key start stop [WITHSCORES]", "The same as ZRANGE with REV."}},
	{Name: "zrangebyscore", Arity: -4, Flags: FlagReadOnly, Keys: oneKey, run: zrangeBy(byScore, left),
		Doc: Doc{"sorted-set", "1.0.5", "key min max [WITHSCORES] [LIMIT offset count]", "The same as ZRANGE with BYSCORE."}},
	{Name: "zrevrangebyscore", Arity: -4, Flags: FlagReadOnly, Keys: oneKey, run: zrangeBy(byScore, right),
		Doc: Doc{"sorted-set", "2.2.0", "key max min [WITHSCORES] [LIMIT offset count]", "The same as ZRANGE with BYSCORE REV."}},
	{Name: "zrangebylex", Arity: -4, Flags: FlagReadOnly, Keys: oneKey, run: zrangeBy(byLex, left),
		Doc: Doc{"sorted-set", "2.8.9", "key min max [LIMIT offset count]", "The same as ZRANGE with BYLEX."}},
	{Name: "zrevrangebylex", Arity: -4, Flags: FlagReadOnly, Keys: oneKey, run: zrangeBy(byLex, right),
		Doc: Doc{"sorted-set", "2.8.9", "key max min [LIMIT offset count]", "The same as ZRANGE with BYLEX REV."}},
	{Name: "zrangestore", Arity: -5, Flags: grows | FlagWakes, Keys: twoKeys, run: (*stage).zrangestore, weight: copies,
		Doc: Doc{"sorted-set", "6.2.0", "destination source start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count]", "Stores the result of ZRANGE."}},
	{Name: "zremrangebyrank", Arity: 4, Flags: FlagWrite, Keys: oneKey, run: onWindow(byRank, zset.removeWindow), weight: rewrites,
		Doc: Doc{"sorted-set", "2.0.0", "key start stop", "Removes the members between two ranks."}},
	{Name: "zremrangebyscore", Arity: 4, Flags: FlagWrite, Keys: oneKey, run: onWindow(byScore, zset.removeWindow), weight: rewrites,
		Doc: Doc{"sorted-set", "1.2.0", "key min max", "Removes the members between two scores."}},
	{Name: "zremrangebylex", Arity: 4, Flags: FlagWrite, Keys: oneKey, run: onWindow(byLex, zset.removeWindow), weight: rewrites,
		Doc: Doc{"sorted-set", "2.8.9", "key min max", "Removes the members between two strings, where all scores are equal."}},
	{Name: "zpopmin", Arity: -2, Flags: FlagWrite | FlagFast, Keys: oneKey, run: zpop(left), alone: Command.IsWrite,
		Doc: Doc{"sorted-set", "5.0.0", "key [count]", "Takes out the lowest members."}},
	{Name: "zpopmax", Arity: -2, Flags: FlagWrite | FlagFast, Keys: oneKey, run: zpop(right), alone: Command.IsWrite,
		Doc: Doc{"sorted-set", "5.0.0", "key [count]", "Takes out the highest members."}},
	{Name: "zmpop", Arity: -4, Flags: FlagWrite, keys: countedKeys(0), run: zmpop(0), alone: Command.IsWrite,
		Doc: Doc{"sorted-set", "7.0.0", "numkeys key [key ...] MIN | MAX [COUNT n]", "Takes members from the first sorted set that has any."}},
	{Name: "bzpopmin", Arity: -3, Flags: FlagWrite | FlagFast, Keys: allButLast, run: bzpop(left), alone: Command.IsWrite, timeout: secondsAt(-1),
		Doc: Doc{"sorted-set", "5.0.0", "key [key ...] timeout", "Takes the lowest member of the first sorted set that has one, or waits for it."}},
	{Name: "bzpopmax", Arity: -3, Flags: FlagWrite | FlagFast, Keys: allButLast, run: bzpop(right), alone: Command.IsWrite, timeout: secondsAt(-1),
		Doc: Doc{"sorted-set", "5.0.0", "key [key ...] timeout", "Like BZPOPMIN, for the highest member."}},
	{Name: "bzmpop", Arity: -5, Flags: FlagWrite, keys: countedKeys(1), run: zmpop(1), alone: Command.IsWrite, timeout: secondsAt(0),
		Doc: Doc{"sorted-set", "7.0.0", "timeout numkeys key [key ...] MIN | MAX [COUNT n]", "Like ZMPOP, and waits for a member."}},
	{Name: "zrandmember", Arity: -2, Flags: FlagReadOnly, Keys: oneKey, run: (*stage).zrandmember,
		Doc: Doc{"sorted-set", "6.2.0", "key [count [WITHSCORES]]", "Picks members at random. A negative count allows repeats."}},
	{Name: "zscan", Arity: -3, Flags: FlagReadOnly, Keys: oneKey, run: scanOf(ZSet, scannedScores),
		Doc: Doc{"sorted-set", "2.8.0", "key cursor [MATCH pattern] [COUNT n]", "Walks the members and scores."}},
	{Name: "zunion", Arity: -3, Flags: FlagReadOnly, keys: countedKeys(0), run: combineZSets((*combination).union, "WEIGHTS", "AGGREGATE"),
		Doc: Doc{"sorted-set", "6.2.0", "numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX] [WITHSCORES]",
			"Lists the members that any of the sets has."}},
	{Name: "zunionstore", Arity: -4, Flags: grows | FlagWakes, Keys: oneKey, keys: destinationAndInputs, weight: copies,
		run: storeZSets((*combination).union, "WEIGHTS", "AGGREGATE"),
		Doc: Doc{"sorted-set", "2.0.0", "destination numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX]",
			"Stores the result of ZUNION."}},
	{Name: "zinter", Arity: -3, Flags: FlagReadOnly, keys: countedKeys(0), run: combineZSets((*combination).intersection, "WEIGHTS", "AGGREGATE"),
		Doc: Doc{"sorted-set", "6.2.0", "numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX] [WITHSCORES]",
			"Lists the members that all the sets have."}},
	{Name: "zinterstore", Arity: -4, Flags: grows | FlagWakes, Keys: oneKey, keys: destinationAndInputs, weight: copies,
		run: storeZSets((*combination).intersection, "WEIGHTS", "AGGREGATE"),
		Doc: Doc{"sorted-set", "2.0.0", "destination numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX]",
			"Stores the result of ZINTER."}},
	{Name: "zdiff", Arity: -3, Flags: FlagReadOnly, keys: countedKeys(0), run: combineZSets((*combination).difference),
		Doc: Doc{"sorted-set", "6.2.0", "numkeys key [key ...] [WITHSCORES]", "Lists the members that only the first set has."}},
	{Name: "zdiffstore", Arity: -4, Flags: grows | FlagWakes, Keys: oneKey, keys: destinationAndInputs, weight: copies,
		run: storeZSets((*combination).difference),
		Doc: Doc{"sorted-set", "6.2.0", "destination numkeys key [key ...]", "Stores the result of ZDIFF."}},
	{Name: "zintercard", Arity: -3, Flags: FlagReadOnly, keys: countedKeys(0), run: (*stage).zintercard,
		Doc: Doc{"sorted-set", "7.0.0", "numkeys key [key ...] [LIMIT n]", "Counts the result of ZINTER, up to a limit."}},
}

type zaddOptions struct{ nx, xx, gt, lt, ch, incr bool }

// set turns on the option that a word names, if it names one.
func (o *zaddOptions) set(word []byte) bool {
	switch {
	case is(word, "NX"):
		o.nx = true
	case is(word, "XX"):
		o.xx = true
	case is(word, "GT"):
		o.gt = true
	case is(word, "LT"):
		o.lt = true
	case is(word, "CH"):
		o.ch = true
	case is(word, "INCR"):
		o.incr = true
	default:
		return false
	}
	return true
}

func (s *stage) zaddArgs(o *zaddOptions) []scored {
	args := s.args[1:]
	for len(args) > 0 && o.set(args[0]) {
		args = args[1:]
	}
	switch {
	case len(args) == 0 || len(args)%2 == 1:
		s.fail(textSyntax)
	case o.nx && o.xx:
		s.fail("ERR XX and NX options at the same time are not compatible")
	case o.nx && (o.gt || o.lt) || o.gt && o.lt:
		s.fail("ERR GT, LT, and/or NX options at the same time are not compatible")
	case o.incr && len(args) > 2:
		s.fail("ERR INCR option supports a single increment-element pair")
	}
	members := make([]scored, len(args)/2)
	for i := range members {
		members[i] = scored{args[2*i+1], s.score(args[2*i], textNotFloat)}
	}
	return members
}

func (o zaddOptions) run(s *stage) Reply {
	members := s.zaddArgs(&o)
	z := s.openZSet(s.args[0])
	if s.failed() {
		return Reply{}
	}
	var n int64
	for _, e := range members {
		switch score, outcome := z.upsert(e, o); {
		case o.incr && outcome == memberSkipped:
			return Reply{}
		case o.incr:
			return scoreReply(score)
		case outcome == memberAdded, outcome == memberChanged && o.ch:
			n++
		}
	}
	return IntReply(n)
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
		z.stage.fail("ERR resulting score is not a number (NaN)")
	case o.gt && e.score <= old, o.lt && e.score >= old:
	case e.score == old:
		return e.score, memberUnchanged
	default:
		z.rescore(scored{e.member, old}, e.score)
		return e.score, memberChanged
	}
	return 0, memberSkipped
}

func (s *stage) zrem() Reply {
	z := s.openZSet(s.args[0])
	before := z.Len
	for _, member := range s.args[1:] {
		if score, ok := z.scoreOf(member); ok {
			z.removeRun(scored{member, score})
		}
	}
	return IntReply(before - z.Len)
}

func (s *stage) zscore() Reply { return s.zmscore().Items[0] }

func (s *stage) zmscore() Reply {
	z, items := s.openZSet(s.args[0]), make([]Reply, len(s.args)-1)
	for i, member := range s.args[1:] {
		if score, ok := z.scoreOf(member); ok {
			items[i] = scoreReply(score)
		}
	}
	return arrayOf(items...)
}

// pop removes members from one end and returns them and their scores, in turns.
func (z zset) pop(from side, count int64) []Reply {
	members := z.members(fromEnd(from == right, count))
	z.removeRun(members...)
	return scoredReply(members, true).Items
}

func zpop(from side) func(*stage) Reply {
	return func(s *stage) Reply {
		if len(s.args) > 2 {
			return s.fail(textSyntax)
		} else if len(s.args) == 1 {
			return arrayOf(s.openZSet(s.args[0]).pop(from, 1)...)
		}
		count := s.intFrom(s.args[1], 0, textPositive)
		return Reply{Kind: Pairs, Items: s.openZSet(s.args[0]).pop(from, count)}
	}
}

func bzpop(from side) func(*stage) Reply {
	return func(s *stage) Reply {
		last := len(s.args) - 1
		s.timeout(s.args[last])
		for _, key := range s.args[:last] {
			if items := s.openZSet(key).pop(from, 1); len(items) > 0 {
				return arrayOf(BulkReply(key), items[0], items[1])
			}
		}
		return Reply{Kind: NilArray}
	}
}

func zmpop(numKeysAt int) func(*stage) Reply {
	return func(s *stage) Reply {
		keys, from, count := s.multiPopArgs(numKeysAt, "MIN", "MAX")
		for _, key := range keys {
			var pairs []Reply
			for pair := range slices.Chunk(s.openZSet(key).pop(from, count), 2) {
				pairs = append(pairs, arrayOf(pair...))
			}
			if len(pairs) > 0 {
				return arrayOf(BulkReply(key), arrayOf(pairs...))
			}
		}
		return Reply{Kind: NilArray}
	}
}

func (s *stage) zrandmember() Reply {
	if len(s.args) == 1 {
		return firstOrNil(names(s.openZSet(s.args[0]).sample(1)))
	}
	count, withScores := s.sampleOptions("WITHSCORES")
	z := s.openZSet(s.args[0])
	if count >= z.Len {
		return scoredReply(z.members(fromEnd(true, count)), withScores)
	}
	return scoredReply(scoredEntries(z.sample(count)), withScores)
}

func scoredEntries(entries []entry) []scored {
	members := make([]scored, len(entries))
	for i, e := range entries {
		members[i] = scored{e.name, readScore(e.value)}
	}
	return members
}

// scannedScores is a page of ZSCAN, whose scores are strings in RESP3 too.
func scannedScores(entries []entry) (items []Reply) {
	members := scoredEntries(entries)
	slices.SortFunc(members, scored.compare)
	for _, e := range members {
		items = append(items, BulkReply(e.member), BulkReply(scoreText(e.score)))
	}
	return items
}

func scoredReply(members []scored, withScores bool) Reply {
	p, each := Reply{Kind: Array}, 1
	if withScores {
		p.Kind, each = Pairs, 2
	}
	p.Items = make([]Reply, 0, each*len(members))
	for _, e := range members {
		if p.Items = append(p.Items, BulkReply(e.member)); withScores {
			p.Items = append(p.Items, scoreReply(e.score))
		}
	}
	return p
}
