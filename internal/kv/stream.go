package kv

import (
	"bytes"
	"cmp"
	"math"
)

var streamCommands = []Spec{
	{Name: "xadd", Arity: -5, Flags: grows | FlagFast | FlagWakes, Keys: oneKey, run: (*stage).xadd,
		Doc: Doc{"stream", "5.0.0", "key [NOMKSTREAM] [MAXLEN | MINID [= | ~] bound [LIMIT n]] * | id field value [field value ...]", "Adds an entry and answers with its ID."}},
	{Name: "xtrim", Arity: -4, Flags: FlagWrite, Keys: oneKey, run: (*stage).xtrim, weight: rewrites,
		Doc: Doc{"stream", "5.0.0", "key MAXLEN | MINID [= | ~] bound [LIMIT n]", "Removes the oldest entries, with ~ in steps of 100."}},
	{Name: "xdel", Arity: -3, Flags: FlagWrite | FlagFast, Keys: oneKey, run: (*stage).xdel,
		Doc: Doc{"stream", "5.0.0", "key id [id ...]", "Removes entries and counts those that existed."}},
	{Name: "xlen", Arity: 2, Flags: fastRead, Keys: oneKey, run: lengthOf(Stream),
		Doc: Doc{"stream", "5.0.0", "key", "Counts the entries."}},
	{Name: "xrange", Arity: -4, Flags: FlagReadOnly, Keys: oneKey, run: xrange(left, 1, 2),
		Doc: Doc{"stream", "5.0.0", "key start end [COUNT n]", "Reads the entries between two IDs."}},
	{Name: "xrevrange", Arity: -4, Flags: FlagReadOnly, Keys: oneKey, run: xrange(right, 2, 1),
		Doc: Doc{"stream", "5.0.0", "key end start [COUNT n]", "Like XRANGE, newest first."}},
	{Name: "xsetid", Arity: -3, Flags: grows | FlagFast, Keys: oneKey, run: (*stage).xsetid,
		Doc: Doc{"stream", "5.0.0", "key id [ENTRIESADDED n] [MAXDELETEDID id]", "Changes the ID that new entries must exceed."}},
	{Name: "xread", Arity: -4, Flags: FlagReadOnly, keys: streamKeys, run: (*stage).xread, timeout: streamTimeout,
		Doc: Doc{"stream", "5.0.0", "[COUNT n] [BLOCK ms] STREAMS key [key ...] id [id ...]", "Reads the entries above an ID, or waits for some."}},
	{Name: "xreadgroup", Arity: -7, Flags: FlagWrite, keys: streamKeys, run: (*stage).xread,
		timeout: streamTimeout, alone: Command.IsWrite, weight: rewrites,
		Doc: Doc{"stream", "5.0.0", "GROUP group consumer [COUNT n] [BLOCK ms] [NOACK] STREAMS key [key ...] id [id ...]", "Delivers new entries to one consumer, or its pending ones again."}},
	{Name: "xgroup", Arity: -2, Flags: FlagWrite | FlagWakes, Keys: KeyRange{2, 2, 1}, run: (*stage).xgroup, weight: rewrites,
		Doc: Doc{"stream", "5.0.0", "CREATE | SETID | DESTROY | CREATECONSUMER | DELCONSUMER key group ...", "Manages consumer groups."}},
	{Name: "xack", Arity: -4, Flags: FlagWrite | FlagFast, Keys: oneKey, run: (*stage).xack,
		Doc: Doc{"stream", "5.0.0", "key group id [id ...]", "Marks pending entries as done."}},
	{Name: "xpending", Arity: -3, Flags: FlagReadOnly | FlagIdleTimes, Keys: oneKey, run: (*stage).xpending,
		Doc: Doc{"stream", "5.0.0", "key group [[IDLE ms] start end count [consumer]]", "Sums up or lists the pending entries."}},
	{Name: "xclaim", Arity: -6, Flags: FlagWrite | FlagFast, Keys: oneKey, run: (*stage).xclaim, alone: Command.IsWrite,
		Doc: Doc{"stream", "5.0.0", "key group consumer min-idle id [id ...] [IDLE ms] [TIME unix-ms] [RETRYCOUNT n] [FORCE] [JUSTID] [LASTID id]", "Gives pending entries to another consumer."}},
	{Name: "xautoclaim", Arity: -6, Flags: FlagWrite | FlagFast, Keys: oneKey, run: (*stage).xautoclaim, alone: Command.IsWrite, weight: rewrites,
		Doc: Doc{"stream", "6.2.0", "key group consumer min-idle start [COUNT n] [JUSTID]", "Like XCLAIM, for the next entries that are idle."}},
	{Name: "xinfo", Arity: -2, Flags: FlagReadOnly | FlagIdleTimes, Keys: KeyRange{2, 2, 1}, run: (*stage).xinfo,
		Doc: Doc{"stream", "5.0.0", "STREAM key [FULL [COUNT n]] | GROUPS key | CONSUMERS key group", "Describes a stream, its groups or their consumers."}},
}

// trimStep entries go together in an approximate trim, like a node of Redis's tree.
const trimStep = 100

// trimOptions are those of XADD and XTRIM.
type trimOptions struct {
	byLen, byID, approximate, limited, noCreate bool

	maxLen, limit int64
	minID         streamID
}

// trimOptions reads options up to the first other word.
func (s *stage) trimOptions(args [][]byte) (o trimOptions, rest [][]byte) {
	for o.limit = 100 * trimStep; len(args) > 0; args = args[1:] {
		switch word := args[0]; {
		case len(args) > 1 && (is(word, "MAXLEN") || is(word, "MINID")):
			if o.byLen || o.byID {
				s.fail("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
			}
			if args = args[1:]; len(args) > 1 && (is(args[0], "~") || is(args[0], "=")) {
				o.approximate, args = is(args[0], "~"), args[1:]
			}
			if is(word, "MINID") {
				o.byID, o.minID = true, s.id(args[0])
			} else {
				o.byLen, o.maxLen = true, s.atLeast(args[0], 0, "ERR The MAXLEN argument must be >= 0.")
			}
		case len(args) > 1 && is(word, "LIMIT"):
			args = args[1:]
			o.limited, o.limit = true, s.atLeast(args[0], 0, "ERR The LIMIT argument must be >= 0.")
		case is(word, "NOMKSTREAM"):
			o.noCreate = true
		default:
			return o, args
		}
	}
	return o, nil
}

func (s *stage) checkTrim(o trimOptions, required bool) {
	switch none := !o.byLen && !o.byID; {
	case none && o.limited && o.limit > 0:
		s.fail("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
	case none && required:
		s.fail("ERR syntax error, XTRIM must be called with a trimming strategy")
	case o.limited && !o.approximate:
		s.fail("ERR syntax error, LIMIT cannot be used without the special ~ option")
	}
}

func (x *stream) trim(o trimOptions) (n int64) {
	most := x.Len
	if o.approximate {
		most = cmp.Or(o.limit, most)
	}
	if o.byLen {
		n = min(max(x.Len-o.maxLen, 0), most)
	} else if x.first.less(o.minID) {
		x.entries(minID, o.minID.previous(), left, most, func(streamID, []byte) bool { n++; return true })
	}
	if o.approximate && n < x.Len {
		n -= n % trimStep
	}
	x.dropOldest(n)
	return n
}

func (s *stage) xtrim() Reply {
	o, rest := s.trimOptions(s.args[1:])
	if len(rest) > 0 || o.noCreate {
		return s.fail(textSyntax)
	}
	s.checkTrim(o, true)
	return IntReply(s.openStream(s.args[0]).trim(o))
}

func (s *stage) xadd() Reply {
	o, rest := s.trimOptions(s.args[1:])
	id, auto, autoSeq := streamID{ms: uint64(s.now)}, len(rest) == 0 || is(rest[0], "*"), false
	if !auto {
		text, cut := bytes.CutSuffix(rest[0], []byte("-*"))
		if id, autoSeq = s.id(text), cut; cut && bytes.ContainsRune(text, '-') {
			s.fail(textStreamID)
		}
	}
	if s.checkTrim(o, false); len(rest) < 3 || len(rest)%2 == 0 {
		return s.failArity()
	} else if id == minID && !auto && !autoSeq {
		return s.fail("ERR The ID specified in XADD must be greater than 0-0")
	}
	x := s.openStream(s.args[0])
	switch {
	case s.failed() || o.noCreate && !x.exists():
		return Reply{}
	case x.last == maxID:
		return s.fail("ERR The stream has exhausted the last possible ID, unable to add more items")
	case auto || autoSeq && id.ms == x.last.next().ms:
		id = laterID(id, x.last.next())
	case !x.last.less(id):
		return s.fail("ERR The ID specified in XADD is equal or smaller than the target stream top item")
	}
	x.add(id, rest[1:])
	x.last, x.added = id, x.added+1
	x.save()
	x.trim(o)
	return id.reply()
}

func (s *stage) xdel() Reply {
	x := s.openStream(s.args[0])
	if !x.exists() {
		return IntReply(0)
	}
	before := x.Len
	for _, arg := range s.args[1:] {
		id := s.id(arg)
		if old, ok := x.get(id.sub(streamEntryRow)); ok {
			x.remove(id.sub(streamEntryRow), old)
			x.Len, x.maxDeleted = x.Len-1, laterID(x.maxDeleted, id)
		}
	}
	if x.Len < before {
		x.first = x.nth(left, 1)
		x.save()
	}
	return IntReply(before - x.Len)
}

func xrange(from side, startAt, endAt int) func(*stage) Reply {
	return func(s *stage) Reply {
		first, last, count := s.idBound(s.args[startAt], left), s.idBound(s.args[endAt], right), int64(math.MaxInt64)
		for rest := s.args[3:]; len(rest) > 0; rest = rest[2:] {
			if len(rest) < 2 || !is(rest[0], "COUNT") {
				return s.fail(textSyntax)
			}
			count = s.int(rest[1])
		}
		x := s.openStream(s.args[0])
		if x.exists() && count <= 0 {
			return Reply{Kind: NilArray}
		}
		return arrayOf(x.read(first, last, from, count)...)
	}
}

func (s *stage) xsetid() Reply {
	const smaller = "ERR The ID specified in XSETID is smaller than "
	id, added, maxDeleted := s.id(s.args[1]), int64(-1), minID
	for rest := s.args[2:]; len(rest) > 0; rest = rest[2:] {
		switch {
		case len(rest) > 1 && is(rest[0], "ENTRIESADDED"):
			added = s.atLeast(rest[1], 0, "ERR entries_added must be positive")
		case len(rest) > 1 && is(rest[0], "MAXDELETEDID"):
			if maxDeleted = s.id(rest[1]); id.less(maxDeleted) {
				s.fail(smaller + "the provided max_deleted_entry_id")
			}
		default:
			return s.fail(textSyntax)
		}
	}
	x := s.openStream(s.args[0])
	switch {
	case !x.exists():
		return s.fail(textNoKey)
	case id.less(x.maxDeleted):
		return s.fail(smaller + "current max_deleted_entry_id")
	case id.less(x.nth(right, 1)):
		return s.fail(smaller + "the target stream top item")
	case added >= x.Len:
		x.added = added
	case added >= 0:
		return s.fail("ERR The entries_added specified in XSETID is smaller than the target stream length")
	}
	x.last, x.maxDeleted = id, cmp.Or(maxDeleted, x.maxDeleted)
	x.save()
	return replyOK
}
