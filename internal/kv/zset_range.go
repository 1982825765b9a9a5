package kv

import "slices"

// rangeQuery is a form of ZRANGE.
type rangeQuery struct {
	kind          rangeKind
	reverse       bool
	fixed         bool // the command's name gives kind and direction
	store         bool
	withScores    bool
	offset, count int64
}

func (s *stage) rangeOptions(q *rangeQuery, args [][]byte) {
	for q.count = -1; len(args) > 0; args = args[1:] {
		switch word := args[0]; {
		case is(word, "WITHSCORES") && !q.store:
			q.withScores = true
		case is(word, "LIMIT") && len(args) > 2:
			q.offset, q.count, args = s.int(args[1]), s.int(args[2]), args[2:]
		case is(word, "REV") && !q.fixed && !q.reverse:
			q.reverse = true
		case is(word, "BYSCORE") && !q.fixed && q.kind == byRank:
			q.kind = byScore
		case is(word, "BYLEX") && !q.fixed && q.kind == byRank:
			q.kind = byLex
		default:
			s.fail(textSyntax)
		}
	}
	if q.count != -1 && q.kind == byRank {
		s.fail(textSyntax + ", LIMIT is only supported in combination with either BYSCORE or BYLEX")
	} else if q.withScores && q.kind == byLex {
		s.fail(textSyntax + ", WITHSCORES not supported in combination with BYLEX")
	}
}

// selectRange executes "key start stop [options]".
func (s *stage) selectRange(q *rangeQuery, args [][]byte) []scored {
	s.rangeOptions(q, args[3:])
	low, high := args[1], args[2]
	if q.reverse && q.kind != byRank {
		low, high = high, low
	}
	z, w := s.openWindow(args[0], q.kind, low, high, q.reverse)
	if q.kind != byRank {
		if q.offset < 0 || q.offset >= z.Len {
			return nil
		}
		if w.skip, w.limit = w.skip+q.offset, w.limit-q.offset; q.count >= 0 {
			w.limit = min(w.limit, q.count)
		}
	}
	members := z.members(w)
	if w.Reverse != q.reverse {
		slices.Reverse(members)
	}
	return members
}

func (q rangeQuery) run(s *stage) Reply {
	members := s.selectRange(&q, s.args)
	return scoredReply(members, q.withScores)
}

func zrangeBy(kind rangeKind, from side) func(*stage) Reply {
	return rangeQuery{kind: kind, reverse: from == right, fixed: true}.run
}

func (s *stage) zrangestore() Reply {
	return s.storeZSet(s.selectRange(&rangeQuery{store: true}, s.args[1:]))
}

// storeZSet replaces the first key.
func (s *stage) storeZSet(members []scored) Reply {
	zset{dict{s.replace(s.args[0], ZSet)}}.addNew(members...)
	return IntReply(int64(len(members)))
}

// onWindow is the handler of a command "key low high" that answers with a number.
func onWindow(kind rangeKind, do func(zset, window) int64) func(*stage) Reply {
	return func(s *stage) Reply { return IntReply(do(s.openWindow(s.args[0], kind, s.args[1], s.args[2], false))) }
}

func zrank(from side) func(*stage) Reply {
	return func(s *stage) Reply {
		withScore := len(s.args) > 2
		if len(s.args) > 3 {
			return s.failArity()
		} else if withScore && !is(s.args[2], "WITHSCORE") {
			return s.fail(textSyntax)
		}
		z := s.openZSet(s.args[0])
		switch score, found := z.scoreOf(s.args[1]); {
		case found && withScore:
			return arrayOf(IntReply(z.rank(scored{s.args[1], score}, from)), scoreReply(score))
		case found:
			return IntReply(z.rank(scored{s.args[1], score}, from))
		case withScore:
			return Reply{Kind: NilArray}
		}
		return Reply{}
	}
}

func (z zset) rank(e scored, from side) int64 {
	if from == right {
		return z.count(keysBetween(e.key(), allScores.To, false)) - 1
	}
	return z.count(keysBetween(allScores.From, e.key(), false))
}
