package zset

import (
	"cmp"
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/kv/dict"
)

// weightedSet is an input of ZUNION and its like: a sorted set or a plain one.
type weightedSet struct {
	zset
	weight float64
}

// weigh rounds the product explicitly. A fused multiply-add would make replicas
// on different processors disagree.
func (in weightedSet) weigh(score float64) float64 { return float64(score * in.weight) }

func (in weightedSet) eachWeighted(fn func(scored) bool) {
	visit := func(e scored) bool { return fn(scored{e.member, zeroIfNaN(in.weigh(e.score))}) }
	if in.Type == kv.Set {
		in.Each(func(name, _ []byte) bool { return visit(scored{name, 1}) })
	} else {
		in.visit(fromEnd(false, in.Len), visit)
	}
}

func zeroIfNaN(f float64) float64 {
	if math.IsNaN(f) {
		return 0
	}
	return f
}

// combination is the arguments of ZUNION and its like.
type combination struct {
	stage      *kv.Stage
	inputs     []weightedSet
	least      bool // AGGREGATE MIN
	greatest   bool // AGGREGATE MAX
	withScores bool
	limit      int64
}

// readCombination reads "numkeys key... [options]" and allows the given options. Redis
// checks the types of the keys before it reads those.
func readCombination(s *kv.Stage, args [][]byte, options []string) *combination {
	c, n := &combination{stage: s}, s.Int(args[0])
	if n < 1 {
		s.Fail("ERR at least 1 input key is needed for '" + s.Op.Spec().Name + "' command")
	} else if n >= int64(len(args)) {
		s.Fail(kv.TextSyntax)
	}
	if s.Failed() {
		return c
	}
	for _, key := range args[1 : 1+n] {
		in := s.OpenAny(s.DB, key)
		if in.Type != kv.Set {
			in = s.Open(key, kv.ZSet)
		}
		c.inputs = append(c.inputs, weightedSet{zset{dict.Dict{Collection: in}}, 1})
	}
	for args = args[1+n:]; len(args) > 0 && !s.Failed(); {
		if !slices.ContainsFunc(options, func(name string) bool { return kv.IsWord(args[0], name) }) {
			s.Fail(kv.TextSyntax)
		}
		args = c.option(args[0], args[1:])
	}
	return c
}

// option reads one option and returns the arguments after it.
func (c *combination) option(name []byte, args [][]byte) [][]byte {
	switch {
	case kv.IsWord(name, "WITHSCORES"):
		c.withScores = true
		return args
	case kv.IsWord(name, "WEIGHTS") && len(args) >= len(c.inputs):
		for i := range c.inputs {
			c.inputs[i].weight = scoreArg(c.stage, args[i], "ERR weight value is not a float")
		}
		return args[len(c.inputs):]
	case kv.IsWord(name, "LIMIT") && len(args) > 0:
		c.limit = c.stage.IntFrom(args[0], 0, "ERR LIMIT can't be negative")
		return args[1:]
	case kv.IsWord(name, "AGGREGATE") && len(args) > 0:
		if c.least, c.greatest = kv.IsWord(args[0], "MIN"), kv.IsWord(args[0], "MAX"); c.least || c.greatest || kv.IsWord(args[0], "SUM") {
			return args[1:]
		}
	}
	c.stage.Fail(kv.TextSyntax)
	return nil
}

func (c *combination) aggregate(total, score float64) float64 {
	switch {
	case !c.least && !c.greatest:
		return zeroIfNaN(total + score)
	case c.least && score < total, c.greatest && score > total:
		return score
	}
	return total
}

// smallestFirst is also the order in which Redis adds scores, which decides their rounding.
func (c *combination) smallestFirst() {
	slices.SortStableFunc(c.inputs, func(a, b weightedSet) int { return cmp.Compare(a.Len, b.Len) })
}

func (c *combination) union() (members []scored) {
	c.smallestFirst()
	index := map[string]int{}
	for _, in := range c.inputs {
		in.eachWeighted(func(e scored) bool {
			if i, ok := index[string(e.member)]; ok {
				members[i].score = c.aggregate(members[i].score, e.score)
			} else {
				index[string(e.member)] = len(members)
				members = append(members, scored{c.stage.Keep(e.member), e.score})
			}
			return true
		})
	}
	return members
}

// prefetch announces the lookups of the first input's members, unless a LIMIT may spare most.
func (c *combination) prefetch(others []weightedSet, intersection bool) {
	if c.limit > 0 {
		return
	}
	dicts := make([]dict.Dict, len(others))
	for i, in := range others {
		dicts[i] = in.Dict
	}
	c.inputs[0].PrefetchIn(dicts, intersection)
}

func (c *combination) eachCommon(fn func(scored) bool) {
	c.smallestFirst()
	c.prefetch(c.inputs[1:], true)
	c.inputs[0].eachWeighted(func(e scored) bool {
		for _, in := range c.inputs[1:] {
			score, ok := in.scoreOf(e.member)
			if !ok {
				return true
			}
			e.score = c.aggregate(e.score, in.weigh(score))
		}
		return fn(e)
	})
}

func (c *combination) intersection() (members []scored) {
	c.eachCommon(func(e scored) bool {
		members = append(members, scored{c.stage.Keep(e.member), e.score})
		return true
	})
	return members
}

func (c *combination) difference() (members []scored) {
	others := slices.DeleteFunc(c.inputs[1:], func(in weightedSet) bool { return in.Len == 0 })
	c.prefetch(others, false)
	c.inputs[0].eachWeighted(func(e scored) bool {
		if !slices.ContainsFunc(others, func(in weightedSet) bool { return in.Has(e.member) }) {
			members = append(members, scored{c.stage.Keep(e.member), e.score})
		}
		return true
	})
	return members
}

func combineZSets(op func(*combination) []scored, options ...string) func(*kv.Stage) kv.Reply {
	options = append(options, "WITHSCORES")
	return func(s *kv.Stage) kv.Reply {
		c := readCombination(s, s.Args, options)
		if s.Failed() {
			return kv.Reply{}
		}
		members := op(c)
		slices.SortFunc(members, scored.compare)
		return scoredReply(members, c.withScores)
	}
}

func storeZSets(op func(*combination) []scored, options ...string) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		if c := readCombination(s, s.Args[1:], options); !s.Failed() {
			return storeZSet(s, op(c))
		}
		return kv.Reply{}
	}
}

func zintercard(s *kv.Stage) kv.Reply {
	var n int64
	if c := readCombination(s, s.Args, []string{"LIMIT"}); !s.Failed() {
		c.eachCommon(func(scored) bool { n++; return n != c.limit })
	}
	return kv.IntReply(n)
}

// destinationAndInputs finds the keys of "destination numkeys key...".
func destinationAndInputs(c kv.Command) [][]byte {
	return append(c.Args[:1:1], kv.CountedKeys(1)(c)...)
}
