// Package stream implements streams and their consumer groups.
package stream

import (
	"bytes"
	"cmp"
	"math"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

const opXAdd = 210

// Commands are those on streams.
var Commands = []kv.Spec{
	{Op: opXAdd, Version: version.V2, Name: "xadd", Arity: -5, Flags: kv.FlagsGrow | kv.FlagFast | kv.FlagWakes, Keys: kv.OneKey, Run: xadd, NewOption: trimPolicyOption,
		Doc: kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [MAXLEN | MINID [= | ~] bound [LIMIT n]] * | id field value [field value ...]", Summary: "Adds an entry and answers with its ID. It trims like XTRIM."}},
	{Op: 211, Version: version.V2, Name: "xtrim", Arity: -4, Flags: kv.FlagWrite, Keys: kv.OneKey, Run: xtrim, Weight: kv.WeighRewrite, NewOption: trimPolicyOption,
		Doc: kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "key MAXLEN | MINID [= | ~] bound [LIMIT n] [KEEPREF | DELREF | ACKED]", Summary: "Removes the oldest entries, with ~ in steps of up to 100."}},
	{Op: 212, Version: version.V2, Name: "xdel", Arity: -3, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey, Run: xdel, Event: kv.EventXDel,
		RowsPerArg: 1,
		Doc:        kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "key id [id ...]", Summary: "Removes entries and counts those that existed."}},
	{Op: 208, Version: version.V5, Name: "xdelex", Arity: -5, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey, Run: xdelex,
		RowsPerArg: 2, Alone: manyIDs,
		Doc: kv.Doc{Group: "stream", Since: "8.2.0", Syntax: "key [KEEPREF | DELREF | ACKED] IDS n id [id ...]", Summary: "Removes entries. DELREF also acknowledges them in every group, and ACKED keeps those that a group still needs."}},
	{Op: 209, Version: version.V5, Name: "xackdel", Arity: -6, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey, Run: xackdel,
		RowsPerArg: 3, Alone: manyIDs,
		Doc: kv.Doc{Group: "stream", Since: "8.2.0", Syntax: "key group [KEEPREF | DELREF | ACKED] IDS n id [id ...]", Summary: "Acknowledges pending entries, and removes them like XDELEX."}},
	{Op: 213, Version: version.V2, Name: "xlen", Arity: 2, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: kv.LengthOf(kv.Stream),
		Doc: kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "key", Summary: "Counts the entries."}},
	{Op: 214, Version: version.V2, Name: "xrange", Arity: -4, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: xrange(kv.Left, 1, 2),
		Doc: kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "key start end [COUNT n]", Summary: "Reads the entries between two IDs."}},
	{Op: 215, Version: version.V2, Name: "xrevrange", Arity: -4, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: xrange(kv.Right, 2, 1),
		Doc: kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "key end start [COUNT n]", Summary: "Like XRANGE, newest first."}},
	{Op: 216, Version: version.V2, Name: "xsetid", Arity: -3, Flags: kv.FlagsGrow | kv.FlagFast, Keys: kv.OneKey, Run: xsetid, Event: kv.EventXSetID,
		Doc: kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "key id [ENTRIESADDED n] [MAXDELETEDID id]", Summary: "Changes the ID that new entries must exceed."}},
	{Op: 217, Version: version.V2, Name: "xread", Arity: -4, Flags: kv.FlagReadOnly | kv.FlagPages, FindKeys: streamKeys, Run: xread, Timeout: streamTimeout,
		Waits: kv.Wait{Type: kv.Stream}, NewOption: lastEntryOption,
		Doc: kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "[COUNT n] [BLOCK ms] STREAMS key [key ...] id [id ...]", Summary: "Reads the entries above an ID, or waits for some. The ID + reads the last entry."}},
	{Op: opXReadGroup, Version: version.V2, Name: "xreadgroup", Arity: -7, Flags: kv.FlagWrite, FindKeys: streamKeys, Run: xread,
		Waits:   kv.Wait{Type: kv.Stream},
		Timeout: streamTimeout, Alone: kv.Command.IsWrite, Weight: kv.WeighRewrite,
		Doc: kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "GROUP group consumer [COUNT n] [BLOCK ms] [NOACK] STREAMS key [key ...] id [id ...]", Summary: "Delivers new entries to one consumer, or its pending ones again."}},
	{Op: 219, Version: version.V2, Name: "xgroup", Arity: -2, Subcommands: xgroupArity, Flags: kv.FlagWrite | kv.FlagWakes, Keys: kv.KeyRange{First: 2, Last: 2, Step: 1},
		Run: xgroup, Weight: kv.WeighRewrite,
		Doc: kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "CREATE | SETID | DESTROY | CREATECONSUMER | DELCONSUMER key group ...", Summary: "Manages consumer groups."}},
	{Op: 220, Version: version.V2, Name: "xack", Arity: -4, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey, Run: xack,
		RowsPerArg: 2,
		Doc:        kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "key group id [id ...]", Summary: "Marks pending entries as done."}},
	{Op: 221, Version: version.V2, Name: "xpending", Arity: -3, Flags: kv.FlagReadOnly | kv.FlagPages | kv.FlagIdleTimes, Keys: kv.OneKey, Run: xpending,
		Doc: kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "key group [[IDLE ms] start end count [consumer]]", Summary: "Sums up or lists the pending entries."}},
	{Op: 222, Version: version.V2, Name: "xclaim", Arity: -6, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey, Run: xclaim, Alone: kv.Command.IsWrite,
		RowsPerArg: 2,
		Doc:        kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "key group consumer min-idle id [id ...] [IDLE ms] [TIME unix-ms] [RETRYCOUNT n] [FORCE] [JUSTID] [LASTID id]", Summary: "Gives pending entries to another consumer."}},
	{Op: opXAutoClaim, Version: version.V2, Name: "xautoclaim", Arity: -6, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey,
		Run: xautoclaim, Alone: kv.Command.IsWrite, Weight: kv.WeighRewrite,
		Doc: kv.Doc{Group: "stream", Since: "6.2.0", Syntax: "key group consumer min-idle start [COUNT n] [JUSTID]", Summary: "Like XCLAIM, for the next entries that are idle."}},
	{Op: 224, Version: version.V2, Name: "xinfo", Arity: -2, Subcommands: xinfoArity, Flags: kv.FlagReadOnly | kv.FlagIdleTimes, Keys: kv.KeyRange{First: 2, Last: 2, Step: 1},
		Run: xinfo,
		Doc: kv.Doc{Group: "stream", Since: "5.0.0", Syntax: "STREAM key [FULL [COUNT n]] | GROUPS key | CONSUMERS key group", Summary: "Describes a stream, its groups or their consumers."}},
}

func xadd(s *kv.Stage) kv.Reply {
	o, rest := parseTrim(s, s.Args[1:])
	id, auto, autoSeq := streamID{ms: uint64(s.ToWall(s.Now))}, len(rest) == 0 || kv.IsWord(rest[0], "*"), false
	if !auto {
		text, cut := bytes.CutSuffix(rest[0], []byte("-*"))
		if id, autoSeq = idArg(s, text), cut; cut && bytes.ContainsRune(text, '-') {
			s.Fail(textStreamID)
		}
	}
	if checkTrim(s, o, false); len(rest) < 3 || len(rest)%2 == 0 {
		return s.FailArity()
	} else if id == minID && !auto && !autoSeq {
		return s.Fail("ERR The ID specified in XADD must be greater than 0-0")
	}
	x := openStream(s, s.Args[0])
	switch {
	case s.Failed() || o.noCreate && !x.Exists():
		return kv.Reply{}
	case x.last == maxID:
		return s.Fail("ERR The stream has exhausted the last possible ID, unable to add more items")
	case auto || autoSeq && id.ms == x.last.next().ms:
		id = laterID(id, x.last.next())
	case !x.last.less(id):
		return s.Fail("ERR The ID specified in XADD is equal or smaller than the target stream top item")
	}
	x.add(id, rest[1:])
	x.last, x.added = id, x.added+1
	x.save()
	x.Notify(kv.EventXAdd)
	x.trim(o)
	return id.reply()
}

func xdel(s *kv.Stage) kv.Reply {
	x := openStream(s, s.Args[0])
	if !x.Exists() {
		return kv.IntReply(0)
	}
	before := x.Len
	for _, arg := range s.Args[1:] {
		x.deleteEntry(idArg(s, arg))
	}
	x.finishDeleting(before)
	return kv.IntReply(before - x.Len)
}

// deleteEntry says whether the entry existed. finishDeleting must follow.
func (x *stream) deleteEntry(id streamID) bool {
	old, ok := x.Get(id.sub(streamEntryRow))
	if ok {
		x.Remove(id.sub(streamEntryRow), old)
		x.Len--
		x.maxDeleted = laterID(x.maxDeleted, id)
	}
	return ok
}

// finishDeleting updates the header if the stream has lost entries since it had so many.
func (x *stream) finishDeleting(before int64) {
	if x.Len < before {
		x.first = x.nth(kv.Left, 1)
		x.save()
	}
}

func xrange(from kv.Side, startAt, endAt int) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		first, last, count := idBound(s, s.Args[startAt], kv.Left), idBound(s, s.Args[endAt], kv.Right), int64(math.MaxInt64)
		for rest := s.Args[3:]; len(rest) > 0; rest = rest[2:] {
			if len(rest) < 2 || !kv.IsWord(rest[0], "COUNT") {
				return s.Fail(kv.TextSyntax)
			}
			count = s.Int(rest[1])
		}
		x := openStream(s, s.Args[0])
		if x.Exists() && count <= 0 {
			return kv.Reply{Kind: kv.NilArray}
		}
		return x.list(first, last, from, count)
	}
}

func xsetid(s *kv.Stage) kv.Reply {
	const smaller = "ERR The ID specified in XSETID is smaller than "
	id, added, maxDeleted := idArg(s, s.Args[1]), int64(-1), minID
	for rest := s.Args[2:]; len(rest) > 0; rest = rest[2:] {
		switch {
		case len(rest) > 1 && kv.IsWord(rest[0], "ENTRIESADDED"):
			added = s.AtLeast(rest[1], 0, "ERR entries_added must be positive")
		case len(rest) > 1 && kv.IsWord(rest[0], "MAXDELETEDID"):
			if maxDeleted = idArg(s, rest[1]); id.less(maxDeleted) {
				s.Fail(smaller + "the provided max_deleted_entry_id")
			}
		default:
			return s.Fail(kv.TextSyntax)
		}
	}
	x := openStream(s, s.Args[0])
	switch {
	case !x.Exists():
		return s.Fail(kv.TextNoKey)
	case id.less(x.maxDeleted):
		return s.Fail(smaller + "current max_deleted_entry_id")
	case id.less(x.nth(kv.Right, 1)):
		return s.Fail(smaller + "the target stream top item")
	case added >= x.Len:
		x.added = added
	case added >= 0:
		return s.Fail("ERR The entries_added specified in XSETID is smaller than the target stream length")
	}
	x.last, x.maxDeleted = id, cmp.Or(maxDeleted, x.maxDeleted)
	x.save()
	return kv.ReplyOK
}
