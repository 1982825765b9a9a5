package zset

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/kv/dict"
)

// rangeQuery is a form of ZRANGE.
type rangeQuery struct {
	kind          rangeKind
	reverse       bool
	fixed         bool // the command's name gives kind and direction
	store         bool
	withScores    bool
	offset, count int64
}

func rangeOptions(s *kv.Stage, q *rangeQuery, args [][]byte) {
	for q.count = -1; len(args) > 0; args = args[1:] {
		switch word := args[0]; {
		case kv.IsWord(word, "WITHSCORES") && !q.store:
			q.withScores = true
		case kv.IsWord(word, "LIMIT") && len(args) > 2:
			q.offset, q.count, args = s.Int(args[1]), s.Int(args[2]), args[2:]
		case kv.IsWord(word, "REV") && !q.fixed && !q.reverse:
			q.reverse = true
		case kv.IsWord(word, "BYSCORE") && !q.fixed && q.kind == byRank:
			q.kind = byScore
		case kv.IsWord(word, "BYLEX") && !q.fixed && q.kind == byRank:
			q.kind = byLex
		default:
			s.Fail(kv.TextSyntax)
		}
	}
	if q.count != -1 && q.kind == byRank {
		s.Fail(kv.TextSyntax + ", LIMIT is only supported in combination with either BYSCORE or BYLEX")
	} else if q.withScores && q.kind == byLex {
		s.Fail(kv.TextSyntax + ", WITHSCORES not supported in combination with BYLEX")
	}
}

// selectRange reads "key start stop [options]". The window may run against the query's direction.
func selectRange(s *kv.Stage, q *rangeQuery, args [][]byte) (zset, window) {
	rangeOptions(s, q, args[3:])
	low, high := args[1], args[2]
	if q.reverse && q.kind != byRank {
		low, high = high, low
	}
	z, w := openWindow(s, args[0], q.kind, low, high, q.reverse)
	if q.kind != byRank {
		if q.offset < 0 || q.offset >= z.Len {
			return z, window{}
		}
		if w.skip, w.limit = w.skip+q.offset, w.limit-q.offset; q.count >= 0 {
			w.limit = min(w.limit, q.count)
		}
	}
	return z, w
}

func (q rangeQuery) run(s *kv.Stage) kv.Reply {
	z, w := selectRange(s, &q, s.Args)
	kind, each := kv.Array, 1
	if q.withScores {
		kind, each = kv.Pairs, 2
	}
	length := func() int64 { return z.count(w) * int64(each) }
	p := z.List(kv.Listing{Kind: kind, Most: min(w.limit, z.Len) / 2, Len: length, Counted: q.kind == byRank, Fill: func(add func(kv.Reply)) { // Bytes has each member twice
		z.visit(w, func(e scored) bool {
			if add(s.Bulk(e.member)); q.withScores {
				add(scoreReply(e.score))
			}
			return true
		})
	}})
	if w.Reverse != q.reverse {
		slices.Reverse(p.Items)
		for item := range slices.Chunk(p.Items, each) {
			slices.Reverse(item)
		}
	}
	return p
}

func zrangeBy(kind rangeKind, from kv.Side) func(*kv.Stage) kv.Reply {
	return rangeQuery{kind: kind, reverse: from == kv.Right, fixed: true}.run
}

func zrangestore(s *kv.Stage) kv.Reply {
	q := rangeQuery{store: true}
	z, w := selectRange(s, &q, s.Args[1:])
	members := z.members(w)
	if w.Reverse != q.reverse {
		slices.Reverse(members)
	}
	return storeZSet(s, members)
}

// storeZSet replaces the first key.
func storeZSet(s *kv.Stage, members []scored) kv.Reply {
	zset{dict.Dict{Collection: s.Replace(s.Args[0], kv.ZSet)}}.fill(members)
	return kv.IntReply(int64(len(members)))
}

// onWindow is the handler of a command "key low high" that answers with a number.
func onWindow(kind rangeKind, do func(zset, window) int64) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		return kv.IntReply(do(openWindow(s, s.Args[0], kind, s.Args[1], s.Args[2], false)))
	}
}

func zrank(from kv.Side) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		withScore := len(s.Args) > 2
		if len(s.Args) > 3 {
			return s.FailArity()
		} else if withScore && !kv.IsWord(s.Args[2], "WITHSCORE") {
			return s.Fail(kv.TextSyntax)
		}
		z := openZSet(s, s.Args[0])
		switch score, found := z.scoreOf(s.Args[1]); {
		case found && withScore:
			return kv.ArrayOf(kv.IntReply(z.rank(scored{s.Args[1], score}, from)), scoreReply(score))
		case found:
			return kv.IntReply(z.rank(scored{s.Args[1], score}, from))
		case withScore:
			return kv.Reply{Kind: kv.NilArray}
		}
		return kv.Reply{}
	}
}

func (z zset) rank(e scored, from kv.Side) int64 {
	if from == kv.Right {
		return z.count(keysBetween(e.key(), allScores.To, false)) - 1
	}
	return z.count(keysBetween(allScores.From, e.key(), false))
}
